using Google.Protobuf;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Budgeting;

namespace Replication.Grpc.Tests.Budgeting;

public sealed class RequestCostTests
{
    [Fact]
    public void Items_are_counted_and_values_that_look_like_items_are_not()
    {
        Random random = new(1);
        for (int round = 0; round < 200; round++)
        {
            TxnRequest request = Draw(random);

            Assert.Equal((2 * request.Then.Count) + request.SessionTokens.Count, Count(request.ToByteArray()));
        }
    }

    [Fact]
    public void A_damaged_message_is_never_counted_lower_than_what_the_parser_makes_of_it()
    {
        Random random = new(2);
        for (int round = 0; round < 2000; round++)
        {
            byte[] bytes = Draw(random).ToByteArray();
            random.NextBytes(bytes.AsSpan(random.Next(bytes.Length - 2), random.Next(3)));
            bytes = bytes[..^random.Next(2)];
            TxnRequest parsed = new();
            _ = Record.Exception(() => parsed.MergeFrom(bytes));

            Assert.InRange(Count(bytes), parsed.Then.Count + parsed.SessionTokens.Count, bytes.Length);
        }
    }

    private static long Count(byte[] message) => RequestCosts.CountItems(new(message), TxnRequest.Descriptor);

    private static TxnRequest Draw(Random random)
    {
        TxnRequest request = new() { Group = "store", SessionTokens = { Enumerable.Repeat("", random.Next(4)) } };
        for (int i = random.Next(8); i > 0; i--)
        {
            request.Then.Add(new TxnOp { Put = new() { Value = request.ToByteString(), TtlMs = random.NextInt64() } });
        }

        return request;
    }
}
