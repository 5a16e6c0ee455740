using Google.Protobuf;
using Grpc.Core;
using Replication.Etcd.Kv;
using Replication.Etcd.Protocol;
using Replication.Kv.EtcdMode;
using static Replication.Etcd.Protocol.Compare.Types;
using static Replication.Etcd.Protocol.RangeRequest.Types;
using static Replication.Grpc.Tests.Etcd.EtcdCluster;

namespace Replication.Grpc.Tests.Etcd;

public sealed class EtcdKvTests
{
    private const string Denied = "permission denied";

    private const string Policy = """
        version: 1
        principals:
          alice: [{subject: alice}]
          bob: [{subject: bob}]
        rules:
          - {principals: [alice], stores: ["*"], allow: [read, write, admin]}
          - {principals: [bob], stores: ["*"], prefixes: ['b'], allow: [read, write]}
          - {principals: [bob], stores: ["*"], prefixes: ['m'], allow: [read], mask: [secret]}
          - {principals: [bob], stores: ["*"], prefixes: ['w'], allow: [write]}
          - {principals: [bob], stores: ["*"], prefixes: ['p'], allow: [read, write], mask: [secret]}
        """;

    [Fact]
    public async Task An_encoded_list_equals_the_same_range_in_a_transaction()
    {
        await using EtcdCluster cluster = await EtcdCluster.StartAsync();
        KV.KVClient kv = cluster.Kv();
        long lease = (await cluster.Leases().LeaseGrantAsync(new() { ID = 1L << 62, TTL = 3600 })).ID;
        Random random = new(1);
        for (int step = 0; step < 60; step++)
        {
            PutRequest put = Put($"k{random.Next(20)}").RequestPut;
            (put.Value, put.Lease) = (Bytes(new('v', 700 * random.Next(9))), lease * random.Next(2));
            await kv.TxnAsync(Txn(Delete($"k{random.Next(40)}")));
            long newest = (await kv.PutAsync(put)).Header.Revision;
            RequestOp list = Get("k", "l", revision: random.Next(2) * random.NextInt64(2, newest + 1));
            (list.RequestRange.Limit, list.RequestRange.KeysOnly) = (random.Next(9), random.Next(3) == 0);
            list.RequestRange.SortOrder = (SortOrder)random.Next(3);

            RangeResponse encoded = await kv.RangeAsync(list.RequestRange);

            encoded.Header = new() { Revision = encoded.Header.Revision };
            Assert.Equal((await kv.TxnAsync(Txn(list))).Responses.Single().ResponseRange, encoded);
        }
    }

    [Fact]
    public async Task A_transaction_reports_each_step_at_its_own_revision()
    {
        await using EtcdCluster cluster = await EtcdCluster.StartAsync(nodes: 1);
        KV.KVClient kv = cluster.Kv();
        Assert.Equal(1, (await kv.TxnAsync(new())).Header.Revision);
        await kv.PutAsync(Put("z").RequestPut);
        RequestOp first = Get("a", "\0"), nested = Nested(Put("b"));
        first.RequestRange.MergeFrom(
            new RangeRequest { SortTarget = SortTarget.Create, SortOrder = SortOrder.Ascend, Limit = 1 });
        nested.RequestTxn.Compare.Add(new Compare { Key = Bytes("a"), Target = CompareTarget.Create });

        TxnResponse done = await kv.TxnAsync(Txn(Get("a"), Put("a"), nested, first, Delete("z", previous: true)));

        KeyValue z = new() { Key = Bytes("z"), Value = Bytes("v"), CreateRevision = 2, ModRevision = 2, Version = 1 };
        ResponseHeader after = new() { Revision = 3 };
        ResponseOp put = new() { ResponsePut = new() { Header = after } };
        ResponseOp[] expected =
        [
            new() { ResponseRange = new() { Header = new() { Revision = 2 } } },
            put,
            new() { ResponseTxn = new() { Header = new(), Succeeded = true, Responses = { put } } },
            new() { ResponseRange = new() { Header = after, Count = 3, More = true, Kvs = { z } } },
            new() { ResponseDeleteRange = new() { Header = after, Deleted = 1, PrevKvs = { z } } },
        ];
        Assert.Equal(expected, done.Responses);
        Assert.InRange((long)done.Header.RaftTerm, 1, cluster.Store().Replica.Group.Status.Raft.CurrentTerm.Value);
        RangeResponse past = await kv.RangeAsync(Get("z", revision: 2).RequestRange);
        Assert.Equal((3, z), (past.Header.Revision, past.Kvs.Single()));
    }

    [Fact]
    public async Task Every_node_writes_and_the_next_one_reads_it()
    {
        await using EtcdCluster cluster = await EtcdCluster.StartAsync(nodes: 3);
        foreach (int node in Enumerable.Range(1, 3))
        {
            await Wait.UntilAsync(() => TryAsync(node, next: (node % 3) + 1));
        }

        async Task<bool> TryAsync(int node, int next)
        {
            try
            {
                long lease = (await cluster.Leases(node).LeaseGrantAsync(new() { TTL = 3600 })).ID;
                PutRequest large = new() { Key = Bytes($"{lease}"), Value = ByteString.CopyFrom(new byte[1_570_000]) };
                await cluster.Kv(node).PutAsync(large);
                TxnResponse done = await cluster.Kv(node).TxnAsync(Txn(Get($"{lease}"), Put($"{lease}", lease)));
                RangeResponse read = await cluster.Kv(next).RangeAsync(Get($"{lease}", $"{lease}.").RequestRange);

                Assert.True(large.Value == done.Responses[0].ResponseRange.Kvs[0].Value);
                Assert.Equal((done.Header.Revision, lease), (read.Kvs[0].ModRevision, read.Kvs[0].Lease));
                Assert.Equal(3600, (await cluster.Leases(next).LeaseTimeToLiveAsync(new() { ID = lease })).GrantedTTL);
                return true;
            }
            catch (RpcException error) when (error.StatusCode == StatusCode.Unavailable)
            {
                // The leader changed. The next attempt has its own lease and key.
                return false;
            }
        }
    }

    [Fact]
    public async Task Large_values_work_and_invalid_requests_change_nothing()
    {
        await using EtcdCluster cluster = await EtcdCluster.StartAsync(nodes: 1);
        KV.KVClient kv = cluster.Kv();
        await kv.PutAsync(new() { Key = Bytes("a"), Value = ByteString.CopyFrom(new byte[1_570_000]) });
        PutResponse again = await kv.PutAsync(new() { Key = Bytes("a"), IgnoreValue = true, PrevKv = true });
        Assert.Equal(1_570_000, again.PrevKv.Value.Length);
        await kv.CompactAsync(new() { Revision = 2 });
        (string, RequestOp)[] invalid =
        [
            ("key is not provided", Get("")),
            ("key not found", new()),
            ("key not found", new() { RequestPut = new() { Key = Bytes("c"), IgnoreLease = true } }),
            ("lease is provided", new() { RequestPut = new(Put("a", 1).RequestPut) { IgnoreLease = true } }),
            ("value is provided", new() { RequestPut = new(Put("a").RequestPut) { IgnoreValue = true } }),
            ("invalid sort option", new() { RequestRange = new() { Key = Bytes("a"), SortOrder = (SortOrder)(-1) } }),
            ("requested lease not found", Put("c", lease: -7)),
            ("duplicate key given in txn request", Nested(Delete("a", "c"))),
            ("too many operations in txn request", Nested([.. Enumerable.Repeat(Get("a"), 127)])),
            ("too many operations in txn request", Twenty(Twenty(Twenty(Get("c"))))),
            ("request is too large", Put(new string('k', 4097))),
            ("mvcc: required revision has been compacted", Get("a", revision: 1)),
            ("a transaction that writes cannot read a past revision", Get("a", revision: 2)),
            ("mvcc: required revision is a future revision", Get("a", revision: 4)),
        ];
        foreach ((string text, RequestOp operation) in invalid)
        {
            await FailsAsync(text, kv.TxnAsync(Txn(Put("b"), operation)));
        }

        await FailsAsync("mvcc: required revision has been compacted", kv.CompactAsync(new() { Revision = 2 }));
        Assert.Equal(3, (await kv.TxnAsync(Txn([.. Enumerable.Repeat(Get("b", revision: -1), 128)]))).Header.Revision);
    }

    [Fact]
    public async Task Leases_have_chosen_ids_clamped_times_and_listed_keys()
    {
        await using EtcdCluster cluster = await EtcdCluster.StartAsync(nodes: 1);
        (KV.KVClient kv, Lease.LeaseClient leases) = (cluster.Kv(), cluster.Leases());
        const long Year = 365 * 24 * 3600;
        Assert.Equal(Year, (await leases.LeaseGrantAsync(new() { ID = 7, TTL = 9_000_000_000 })).TTL);
        await FailsAsync("lease already exists", leases.LeaseGrantAsync(new() { ID = 7 }));
        await FailsAsync("too large lease TTL", leases.LeaseGrantAsync(new() { TTL = long.MaxValue }));
        await FailsAsync("lease ID -1 is not supported", leases.LeaseGrantAsync(new() { ID = -1 }));
        await kv.TxnAsync(Txn(Put("b", lease: 7), Put("a", lease: 7)));

        LeaseTimeToLiveResponse found = await leases.LeaseTimeToLiveAsync(new() { ID = 7, Keys = true });
        Assert.Equal(["a", "b"], found.Keys.Select(key => key.ToStringUtf8()));
        Assert.InRange(found.TTL, Year - 600, found.GrantedTTL);
        Assert.Equal(7, (await leases.LeaseLeasesAsync(new())).Leases.Single().ID);
        Assert.Equal(Year, await KeepAliveAsync());
        Assert.Equal(3, (await leases.LeaseRevokeAsync(new() { ID = 7 })).Header.Revision);

        await FailsAsync("requested lease not found", leases.LeaseRevokeAsync(new() { ID = 7 }));
        Assert.Equal((0, -1), (await KeepAliveAsync(), (await leases.LeaseTimeToLiveAsync(new() { ID = 7 })).TTL));
        Assert.Equal(2, (await leases.LeaseGrantAsync(new() { ID = 7, TTL = long.MinValue })).TTL);

        async Task<long> KeepAliveAsync()
        {
            using var stream = leases.LeaseKeepAlive();
            await stream.RequestStream.WriteAsync(new() { ID = 7 });
            Assert.True(await stream.ResponseStream.MoveNext());
            return stream.ResponseStream.Current.TTL;
        }
    }

    [Fact]
    public async Task The_policy_denies_whatever_it_would_have_to_filter()
    {
        await using EtcdCluster cluster = await EtcdCluster.StartAsync(nodes: 1, policy: Policy);
        (KV.KVClient kv, Lease.LeaseClient leases) = (cluster.Kv(), cluster.Leases());
        (Metadata alice, Metadata bob) = (await cluster.LoginAsync("alice"), await cluster.LoginAsync("bob"));
        long hers = (await leases.LeaseGrantAsync(new() { TTL = 3600 }, alice)).ID;
        long his = (await leases.LeaseGrantAsync(new() { TTL = 3600 }, bob)).ID;
        RequestOp maskedKeys = new() { RequestRange = new(Get("m", "n").RequestRange) { KeysOnly = true } };
        await kv.TxnAsync(Txn(Get("b", "c"), Put("w", his), Delete("b", "c", previous: true), maskedKeys), bob);
        Compare absent = new() { Key = Bytes("p"), Target = CompareTarget.Create };
        Assert.True((await kv.TxnAsync(new() { Compare = { absent }, Success = { Nested(Put("p")) } }, bob)).Succeeded);
        await kv.PutAsync(new() { Key = Bytes("p"), IgnoreValue = true }, bob);
        RequestOp[] denied =
        [
            Get("b", "d"), Get("b", "\0"), Get("m"), Put("m"), Delete("w"), Delete("b", "d"), Put("b", hers),
            new() { RequestPut = new() { Key = Bytes("w"), PrevKv = true } },
            new() { RequestRange = new(maskedKeys.RequestRange) { SortTarget = SortTarget.Value } },
            If(new() { Key = Bytes("b"), RangeEnd = Bytes("d") }),
            If(new() { Key = Bytes("m"), Target = CompareTarget.Value }),
            Put("p"), new() { RequestTxn = new() { Compare = { absent }, Failure = { Put("p") } } },
        ];
        foreach (RequestOp operation in denied)
        {
            TxnRequest untaken = new() { Failure = { Nested(operation) } };
            await FailsAsync(Denied, kv.TxnAsync(untaken, bob));
            await kv.TxnAsync(untaken, alice);
        }

        await FailsAsync(Denied, kv.RangeAsync(denied[0].RequestRange, bob));
        await FailsAsync(Denied, kv.CompactAsync(new() { Revision = 1 }, bob));
        await FailsAsync(Denied, leases.LeaseRevokeAsync(new() { ID = hers }, bob));
        await FailsAsync(Denied, leases.LeaseGrantAsync(new() { ID = 7 }, bob));
        await FailsAsync(Denied, leases.LeaseLeasesAsync(new(), bob));
        await FailsAsync(Denied, leases.LeaseTimeToLiveAsync(new() { ID = his, Keys = true }, bob));
        await leases.LeaseRevokeAsync(new() { ID = his }, bob);
    }

    [Fact]
    public void A_key_is_a_duplicate_exactly_if_some_path_writes_it_twice()
    {
        Random random = new(1);
        for (int round = 0; round < 2000; round++)
        {
            EtcdTransaction transaction = KvRequests.Of(Draw(0).RequestTxn, 128);
            bool expected = Paths(transaction).Any(path => path.OfType<EtcdPut>().Any(put =>
                path.Count(write => KeysOf(write).Range.Contains(put.Key.Span)) > 1));

            Assert.Equal(expected, DuplicateKeys.AreIn(transaction));
        }

        static EtcdKeys KeysOf(EtcdOperation write) => write is EtcdPut put ? new(put.Key) : ((EtcdDelete)write).Keys;

        string Key() => $"{random.Next(8)}";

        RequestOp[] Branch(int depth) => [.. Enumerable.Range(0, random.Next(4)).Select(_ => Draw(depth + 1))];

        RequestOp Draw(int depth) => (depth == 0 ? 5 : random.Next(depth < 3 ? 6 : 5)) switch
        {
            < 3 => Put(Key()),
            3 => Delete(Key(), Key()),
            4 => Delete(Key(), random.Next(2) == 0 ? "" : "\0"),
            _ => new() { RequestTxn = new() { Success = { Branch(depth) }, Failure = { Branch(depth) } } },
        };

        static IEnumerable<EtcdOperation[]> Paths(params EtcdOperation[] steps) => steps switch
        {
            [EtcdTransaction nested, .. var rest] =>
                Paths([.. nested.Then, .. rest]).Concat(Paths([.. nested.Else, .. rest])),
            [var write, .. var rest] => Paths(rest).Select(path => path.Append(write).ToArray()),
            _ => [[]],
        };
    }

    private static TxnRequest Txn(params RequestOp[] operations) => new() { Success = { operations } };

    private static RequestOp Nested(params RequestOp[] operations) => new() { RequestTxn = Txn(operations) };

    private static RequestOp Twenty(RequestOp operation) => Nested([.. Enumerable.Repeat(operation, 20)]);

    private static RequestOp If(Compare compare) => new() { RequestTxn = new() { Compare = { compare } } };

    private static RequestOp Put(string key, long lease = 0) =>
        new() { RequestPut = new() { Key = Bytes(key), Value = Bytes("v"), Lease = lease } };

    private static RequestOp Get(string key, string end = "", long revision = 0) =>
        new() { RequestRange = new() { Key = Bytes(key), RangeEnd = Bytes(end), Revision = revision } };

    private static RequestOp Delete(string key, string end = "", bool previous = false) =>
        new() { RequestDeleteRange = new() { Key = Bytes(key), RangeEnd = Bytes(end), PrevKv = previous } };

    private static async Task FailsAsync<T>(string text, AsyncUnaryCall<T> call)
    {
        RpcException error = await Assert.ThrowsAsync<RpcException>(() => call.ResponseAsync);
        Assert.Equal("etcdserver: " + text, error.Status.Detail.Split('.')[0]);
    }
}
