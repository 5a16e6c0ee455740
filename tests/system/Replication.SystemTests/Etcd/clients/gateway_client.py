"""Checks etcd3gw, which uses the JSON gateway, against the loopback port in the argument."""
import sys

from etcd3gw.client import Etcd3Client

client = Etcd3Client("127.0.0.1", int(sys.argv[1]), timeout=60, api_path="/v3/")
events, cancel = client.watch_prefix("gw/")
assert client.create("gw/a", "1")
assert client.replace("gw/a", "1", "2")
assert not client.create("gw/a", "3")

lease = client.lease(600)
client.put("gw/b", "4", lease=lease)
assert lease.keys() == [b"gw/b"]
assert lease.refresh() == 600
assert [value for value, _ in client.get_prefix("gw/", sort_order="descend")] == [b"4", b"2"]
lease.revoke()
assert [next(events)["kv"].get("value") for _ in range(4)] == [b"1", b"2", b"4", None]
cancel()

with client.lock("gw") as lock:
    assert lock.is_acquired()
    assert not client.lock("gw").acquire()
assert not lock.is_acquired()
assert client.status()["leader"] in [member["ID"] for member in client.members()]
