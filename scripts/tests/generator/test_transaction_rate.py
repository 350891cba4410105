"""The generator's transactional producers keep to `--rate`."""

RATE, SECONDS, PRODUCERS, TRANSACTION_RECORDS = 50, 2, 4, 10


def test_transactions_do_not_exceed_the_rate(cluster):
    cluster.start(shards=1)
    load = ["--rate", RATE, "--producers", PRODUCERS, "--transaction-records", TRANSACTION_RECORDS]
    report = cluster.bench("transactions", *load, "--warm-up", "0s", "--duration", f"{SECONDS}s")
    assert 0 < report["account"]["acked"] <= RATE * SECONDS + PRODUCERS * TRANSACTION_RECORDS
