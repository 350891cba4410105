"""The ERROR lines and exits that each kind of injected fault causes, for `expect_errors` and `expect_exit`."""

# Exit statuses after an error and after an invalid configuration.
REFUSED_START = (1, 2)
FATAL_EXIT = 1

OFFLINE_REPLICA = ("partition stays out of service", "partition offline")
CORRUPT_REPLICA = (
    *OFFLINE_REPLICA, "is damaged", "is corrupt: ", "read failed", "cannot be read", "segment file is missing", "past a corrupt batch"
)
FAILED_WRITES = (*OFFLINE_REPLICA, "partition fenced", "failed to flush the log", "checkpoint failed", "not closed cleanly")
FAILED_MAINTENANCE = ("compaction failed", "failed to enforce retention", "failed to delete")
FAILED_METADATA_LOG = ("metadata log failed", "the metadata log of this node has failed", "(close|read) the metadata log")
# The directory of an open log is deleted.
DELETED_REPLICA = (*CORRUPT_REPLICA, *FAILED_WRITES)
OFFLINE_DIRECTORY = (*FAILED_WRITES, *FAILED_MAINTENANCE, "storage fenced", "the data directory .* is offline")
FAILED_DISK = (*OFFLINE_DIRECTORY, *CORRUPT_REPLICA, *FAILED_METADATA_LOG, "failed to raise format.version")
BLOCKED_SHARD = ("a shard is blocked",)
HUNG_DISK = (*OFFLINE_DIRECTORY, *BLOCKED_SHARD, "log directory hangs")
FULL_DISK = ("bytes are free below", "was set aside is kept", "(?i)no space left", "(?i)quota exceeded")
CLOCK_JUMP = ("the wall clock jumped ahead",)
REPLACED_PROCESS = ("another process has registered with this node.id",)
FAILED_REMOTE_READ = ("the remote tier cannot be read",)
LOST_REMOTE_OBJECT = ("the store has lost the copy", "lost a remote producer snapshot")
DROPPED_DEAD_LETTERS = ("archived records without writing them to the dead-letter topic",)
FAILED_TLS_RELOAD = ("failed to reload changed keys and certificates",)
