"""The section on how long replication waits for volumes and links, and single runs of its rows."""
