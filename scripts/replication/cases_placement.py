"""Where the controller puts new partitions."""
import collections

from harness import Lab, case, partition_state


@case
def rack_placement(lab: Lab) -> None:
    """Leaders and replicas are even over brokers in several racks."""
    lab.separate_controller().spawn()
    brokers = [lab.broker("millrace", node_id, broker_rack=f"rack-{node_id % 2}", millrace_shards=1) for node_id in range(1, 5)]
    lab.start(*brokers)
    for factor in (1, 2):
        topic = f"factor-{factor}"
        lab.tool("TopicCommand", brokers[0], "--create", "--topic", topic, "--partitions", "4", "--replication-factor", str(factor))
        assignment = [partition_state(brokers[0], topic, index).replicas for index in range(4)]
        assert sorted(replicas[0] for replicas in assignment) == [1, 2, 3, 4], assignment
        counts = collections.Counter(node_id for replicas in assignment for node_id in replicas)
        assert set(counts.values()) == {factor}, assignment
