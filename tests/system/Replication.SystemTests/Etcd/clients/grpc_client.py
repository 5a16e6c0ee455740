"""Checks python-etcd3 against the loopback port in the argument."""
import sys

import etcd3

client = etcd3.client("127.0.0.1", int(sys.argv[1]), timeout=60)
events, cancel = client.watch_prefix("py/")
client.put("py/a", "1")
assert client.replace("py/a", "1", "2")
assert not client.put_if_not_exists("py/a", "3")

lease = client.lease(600, lease_id=42)
client.put("py/b", "4", lease=lease)
assert list(lease.keys) == [b"py/b"]
assert [reply.TTL for reply in lease.refresh()] == [600]
assert [value for value, _ in client.get_prefix("py/", sort_order="descend")] == [b"4", b"2"]
lease.revoke()
assert [next(events).value for _ in range(4)] == [b"1", b"2", b"4", b""]
cancel()

with client.lock("py") as lock:
    assert lock.is_acquired()
assert not lock.is_acquired()
assert client.status().leader.id in [member.id for member in client.members]
