using System.Text;
using Replication.Codecs;
using Replication.Kv.EtcdMode;
using Replication.Kv.Machine;
using Replication.Kv.Transactions;
using Replication.StateMachines;

namespace Replication.Tests.Kv.Replay;

/// <summary>Draws small entries with effects on both sides of a store's limits. It must compile against release 0.3.
/// </summary>
internal sealed class LargeEffectLog(int seed)
{
    private const int Keys = 200;

    private readonly Random _random = new(seed);

    public static IEnumerable<(string Name, byte[] Payload)> Start(StoreCommandKind gate, long entryBytes) =>
    [
        Command(gate, 77, 1, 4096, 2 * entryBytes, 3 * entryBytes, entryBytes, 1000),
        Command(StoreCommandKind.EnableEtcd),
    ];

    /// <summary>Lists requests that reach exactly the limits of visited keys and of history, or exceed them by one.
    /// </summary>
    public static IEnumerable<(string Name, byte[] Payload)> AtTheLimits(int entryBytes)
    {
        (string, byte[]) fill = Batch(KeyValueOperationKind.Put, Enumerable.Range(1000, 1000), () => []);
        foreach (int extra in (int[])[1, 0])
        {
            KeyRange[] ranges = [.. Enumerable.Repeat(Between(1000, 2000), 100), Between(1000, 1000 + extra)];
            yield return fill;
            yield return Etcd([.. ranges.Select(range => new EtcdDelete(new(range.From, range.To)))]);
            yield return fill;
            yield return Native([.. ranges.Select(range => TxnOperation.DeleteRange(range))]);

            // Deleting a key adds 80 bytes of history besides its value.
            (string, byte[]) large = Batch(KeyValueOperationKind.Put, [3000], () => new byte[entryBytes - 80 + extra]);
            yield return large;
            yield return Etcd([new EtcdDelete(new(Key(3000), Key(3001)))]);
            yield return large;
            yield return Native([TxnOperation.DeleteRange(Between(3000, 3001))]);
            yield return Command(StoreCommandKind.GrantChosen, 3, 60_000);
            yield return Etcd([new EtcdPut(Key(4000), new byte[entryBytes - 80 + extra]) { Lease = 3 }]);
            yield return Command(StoreCommandKind.Revoke, 3);
        }
    }

    public IEnumerable<(string Name, byte[] Payload)> Draw(int rounds)
    {
        for (int round = 0; round < rounds; round++)
        {
            long lease = 1 + _random.Next(2);
            yield return Command(StoreCommandKind.GrantChosen, lease, 60_000);
            yield return Batch(KeyValueOperationKind.Put, Neighbors(Keys), Value);
            for (int i = 0; i < 2; i++)
            {
                yield return Etcd([.. Neighbors(60).Select(key => new EtcdPut(Key(key), Value()) { Lease = lease })]);
            }

            yield return Batch(KeyValueOperationKind.Append, Neighbors(100), () => [1, 2, 3]);
            yield return (round % 4) switch
            {
                0 => Command(StoreCommandKind.Revoke, lease),
                1 => Etcd([.. Neighbors(Keys).Select(key => new EtcdPut(Key(key), default))]),
                2 => Native([.. Neighbors(100).Select(key => TxnOperation.ExpireAfter(Key(key), new(1, 0, 0)))]),
                _ => Batch(KeyValueOperationKind.Delete, Neighbors(Keys), () => []),
            };
            yield return round % 3 == 0 ? Native(Some(NativeOperation)) : Etcd(Some(EtcdPart));
            yield return round % 3 == 0 ? Etcd(Some(EtcdPart)) : Native(Some(NativeOperation));
        }
    }

    private static byte[] Key(int number) => Encoding.ASCII.GetBytes($"{number:D4}");

    private static KeyRange Between(int from, int to) => new(Key(from), Key(to));

    private static (string, byte[]) Command(StoreCommandKind kind, params long[] numbers) =>
        ($"{kind}", StoreCommand.Of(kind, numbers).ToPayload());

    private static (string, byte[]) Etcd(EtcdOperation[] operations) =>
        ("Etcd", EtcdCodec.ToPayload(new EtcdTransaction([], operations, [])));

    private static (string, byte[]) Native(TxnOperation[] operations) =>
        ("Transaction", TransactionCodec.ToCommand(new KeyValueTransaction().Then(operations), new()).ToPayload());

    private static (string, byte[]) Batch(KeyValueOperationKind kind, IEnumerable<int> keys, Func<byte[]> value) => (
        $"{kind}",
        KeyValueCommandCodec.ToPayload(
            CommandEnvelope.ForCommand(default),
            [.. keys.Select(key => new KeyValueOperation(kind, Key(key)) { Value = value() })],
            1 << 20, new ExactBufferWriter()));

    private TxnOperation NativeOperation() => _random.Next(9) switch
    {
        < 2 => TxnOperation.DeleteRange(AnyRange()),
        2 => TxnOperation.DeleteRange(AnyRange(), limit: _random.Next(1, Keys)),
        3 => TxnOperation.Delete(AnyKey()),
        < 6 => TxnOperation.GetRange(new(AnyRange()) { Reverse = OneIn(2), KeysOnly = OneIn(2) }),
        _ => TxnOperation.Put(AnyKey(), Value(), OneIn(3) ? TimeSpan.FromHours(1) : null),
    };

    private EtcdOperation EtcdPart()
    {
        KeyRange range = AnyRange();
        return _random.Next(9) switch
        {
            < 3 => new EtcdDelete(new(range.From, range.To)) { ReturnsPrevious = OneIn(3) },
            3 => new EtcdDelete(new(range.From)) { ReturnsPrevious = OneIn(2) },
            < 6 => new EtcdRange(new(range.From, range.To))
            {
                Limit = _random.Next(4),
                SortBy = OneIn(2) ? default : (EtcdSortTarget)_random.Next(5),
                Order = (EtcdSortOrder)_random.Next(3),
                KeysOnly = OneIn(2),
            },
            _ => new EtcdPut(range.From, Value()) { KeepsValue = OneIn(20), ReturnsPrevious = OneIn(2) },
        };
    }

    private byte[] AnyKey() => Key(_random.Next(Keys));

    private KeyRange AnyRange()
    {
        int from = _random.Next(Keys);
        return Between(from, from + _random.Next(Keys / 2));
    }

    private int[] Neighbors(int most) =>
        [.. Enumerable.Range(_random.Next(Keys), _random.Next(most / 3, most)).Select(key => key % Keys)];

    private byte[] Value() => [.. Enumerable.Repeat((byte)_random.Next(256), _random.Next(OneIn(20) ? 30_000 : 6000))];

    private T[] Some<T>(Func<T> draw) => [.. Enumerable.Range(0, _random.Next(4, 20)).Select(_ => draw())];

    private bool OneIn(int count) => _random.Next(count) == 0;
}
