using Google.Protobuf;
using Replication.Grpc.Api;
using ChangesRequest = Replication.Grpc.Api.V1.ChangesRequest;

namespace Replication.Grpc.Tests.Api;

public sealed class ChangeEncoderTests
{
    private static readonly ByteString Key = ByteString.CopyFromUtf8("k");
    private static readonly ByteString Next = ByteString.CopyFromUtf8("k\0");

    [Fact]
    public void Only_equal_requests_share_a_message()
    {
        ChangesRequest[] requests =
        [
            new(), new() { IncludePrevious = true },
            new() { Keys = new() { Key = Key } }, new() { Keys = new() { Key = Next } },
            new() { Keys = new() { Prefix = Key } }, new() { Keys = new() { Prefix = Next } },
            new() { Keys = new() { Start = Key } }, new() { Keys = new() { Start = Next } },
            new() { Keys = new() { End = Key } }, new() { Keys = new() { End = Next } },
        ];

        AssertDistinct(requests, (encoder, request) => encoder.Encode(request.Clone(), Batch(1, 100)));
    }

    [Fact]
    public void Only_equal_stretches_of_one_history_share_a_message()
    {
        // There are more revisions than slots, so some share one.
        ChangeBatch batch = Batch(1, 100);
        ChangeBatch[] batches =
        [
            batch, batch with { HasMore = true }, batch with { Changes = [] },
            batch with { Position = batch.Position with { StoreId = 2 } },
            batch with { Position = batch.Position with { HistoryId = 2 } },
            batch with { Position = batch.Position with { Timestamp = new(2) } },
            .. Enumerable.Range(2, 40).SelectMany(i => new[] { Batch(i, 100), Batch(1, 100 + i) }),
        ];

        AssertDistinct(batches, (encoder, each) => encoder.Encode(new(), each with { }));
    }

    private static ChangeBatch Batch(long first, long last) => new()
    {
        Changes = [new() { Item = new() { Key = Key.Memory, ModRevision = first } }],
        Position = new(1, 1, last, new(1)),
    };

    private static void AssertDistinct<T>(T[] inputs, Func<ChangeEncoder, T, IEnumerable<ByteString>> encode)
    {
        for (int i = 0; i < inputs.Length; i++)
        {
            for (int j = 0; j < inputs.Length; j++)
            {
                ChangeEncoder encoder = new();
                ByteString cached = encode(encoder, inputs[i]).Single();
                Assert.Equal((i, j, i == j), (i, j, ReferenceEquals(cached, encode(encoder, inputs[j]).Single())));
            }
        }
    }
}
