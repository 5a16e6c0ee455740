using System.Buffers;
using Google.Protobuf;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Wire;
using Replication.Kv;
using Replication.Raft.Primitives;

namespace Replication.Grpc.Tests.Api;

/// <summary>Our own form of a batch's operations beside that of generated code.</summary>
public sealed class BatchMarshallingTests
{
    private static readonly Marshaller<PipelinedCall> Calls = KeyValueMethods.Pipeline.RequestMarshaller;
    private static readonly Marshaller<BatchRequest> Batches = KeyValueMethods.Batch.RequestMarshaller;

    [Fact]
    public void Each_side_reads_what_the_other_writes()
    {
        Random random = new(1);
        for (int round = 0; round < 300; round++)
        {
            KeyValueOperation[] operations = Draw(random, valueBytesMax: 20_000);
            PipelinedCall ours = new() { Id = 7, Batch = new() { Group = "g", ToSend = operations } };
            PipelinedCall generated = GeneratedOf(operations);

            Assert.Equal(generated, PipelinedCall.Parser.ParseFrom(Write(Calls, ours)));
            Assert.Equal(generated.Batch, BatchRequest.Parser.ParseFrom(Write(Batches, ours.Batch)));
            Assert.Equal(generated, Completed(Read(Calls, generated.ToByteArray())));
            Assert.Equal(generated, Completed(Read(Calls, Write(Calls, ours))));
            Assert.Equal(generated, Completed(new() { Id = 7, Batch = Read(Batches, generated.Batch.ToByteArray()) }));
        }
    }

    [Fact]
    public void Damaged_bytes_are_refused_or_mean_the_same_as_to_generated_code()
    {
        Random random = new(2);
        (int refused, int taken) = (0, 0);
        for (int round = 0; round < 20_000; round++)
        {
            byte[] bytes = GeneratedOf(Draw(random, valueBytesMax: 4)).ToByteArray();
            bytes[random.Next(bytes.Length)] = (byte)random.Next(256);
            bytes = random.Next(8) == 0 ? bytes[..random.Next(bytes.Length)] : bytes;
            PipelinedCall ours;
            try
            {
                ours = Read(Calls, bytes);
            }
            catch (RpcException e) when (e.Status.StatusCode == StatusCode.Internal)
            {
                refused++;
                continue;
            }

            PipelinedCall generated = PipelinedCall.Parser.ParseFrom(bytes);
            Assert.Equal((generated.Id, generated.RequestCase), (ours.Id, ours.RequestCase));
            if (generated.Batch is { } batch)
            {
                Assert.Equal(batch.Operations.Where(IsKnown).Select(MeaningOf), OperationsOf(ours.Batch));
                Assert.Equal(batch.Operations.All(IsKnown), ours.Batch.Unknown is null);
                taken++;
            }
        }

        Assert.True(refused > 2000 && taken > 2000, $"{refused} were refused, {taken} taken.");
    }

    [Fact]
    public void Fields_of_a_later_version_are_passed_over()
    {
        byte[] later = [0x48, 0x80, 0x01, 0x55, 1, 2, 3, 4, 0x59, 1, 2, 3, 4, 5, 6, 7, 8, 0x82, 0x01, 1, 9];
        byte[] delete = [.. later, 0x08, 3, 0x12, 1, (byte)'k'];

        BatchRequest read = Read(Batches, [.. later, 0x12, (byte)delete.Length, .. delete]);

        Assert.Equal(
            [new Operation { Kind = Operation.Types.Kind.Delete, Key = ByteString.CopyFromUtf8("k") }],
            OperationsOf(read));
    }

    [Fact]
    public void A_kind_whose_lowest_byte_is_known_is_unknown()
    {
        BatchRequest request = new();
        request.Operations.Add(new Operation { Kind = Operation.Types.Kind.Get });
        request.Operations.Add(new Operation { Kind = (Operation.Types.Kind)258 });

        Assert.Equal((1, 258), Read(Batches, request.ToByteArray()).Unknown);
    }

    private static KeyValueOperation[] Draw(Random random, int valueBytesMax)
    {
        KeyValueBatch batch = new();
        for (int count = random.Next(6); count > 0; count--)
        {
            byte[] key = new byte[random.Next(4)];
            byte[] value = new byte[random.Next(valueBytesMax) >> random.Next(12)];
            random.NextBytes(key);
            random.NextBytes(value);
            _ = random.Next(7) switch
            {
                0 => batch.Get(key),
                1 => batch.Put(key, value),
                2 => batch.Delete(key),
                3 => batch.Append(key, value),
                4 => batch.RequireValue(key, value),
                5 => batch.RequireValue(key, null),
                _ => batch.RequireVersion(key, new LogIndex((random.NextInt64() << 1) >> random.Next(64))),
            };
        }

        return [.. batch.Operations];
    }

    private static PipelinedCall GeneratedOf(KeyValueOperation[] operations) =>
        new() { Id = 7, Batch = new() { Group = "g", Operations = { operations.Select(GeneratedOf) } } };

    private static Operation GeneratedOf(KeyValueOperation operation) => new()
    {
        Kind = Enum.Parse<Operation.Types.Kind>($"{operation.Kind}"),
        Key = ByteString.CopyFrom(operation.Key.Span),
        Value = ByteString.CopyFrom(operation.Value.Span),
        Version = operation.Version.Value,
    };

    private static bool IsKnown(Operation operation) => operation.Kind != 0 && Enum.IsDefined(operation.Kind);

    // Without the fields that its kind doesn't have.
    private static Operation MeaningOf(Operation operation) => new()
    {
        Kind = operation.Kind,
        Key = operation.Key,
        Value = operation.Kind
            is Operation.Types.Kind.Put or Operation.Types.Kind.Append or Operation.Types.Kind.RequireValue
            ? operation.Value : ByteString.Empty,
        Version = operation.Kind == Operation.Types.Kind.RequireVersion ? operation.Version : 0,
    };

    private static IEnumerable<Operation> OperationsOf(BatchRequest read) =>
        read.Received.Operations.Select(GeneratedOf);

    private static PipelinedCall Completed(PipelinedCall read)
    {
        read.Batch.Operations.AddRange(OperationsOf(read.Batch));
        return read;
    }

    private static byte[] Write<T>(Marshaller<T> marshaller, T message)
    {
        // A byte that is not written would differ.
        byte[] bytes = new byte[marshaller.SizeOf(message)];
        byte[] again = [.. bytes.Select(_ => byte.MaxValue)];
        marshaller.Serialize(message, bytes);
        marshaller.Serialize(message, again);
        Assert.Equal(bytes, again);
        return bytes;
    }

    // The bytes are only lent.
    private static T Read<T>(Marshaller<T> marshaller, byte[] bytes)
    {
        byte[] lent = [.. bytes];
        T message = marshaller.Deserialize(new ReadOnlySequence<byte>(lent));
        Array.Fill(lent, (byte)0xEE);
        return message;
    }
}
