using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;
using Grpc.Net.Client;
using Replication.Access;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Authentication;
using Replication.Grpc.Security;
using Excerpt = Replication.Primitives.Excerpt;

namespace Replication.Grpc.Tests.Api;

/// <summary>Input of any size gets a short error.</summary>
[Trait("Size", "Large")]
public sealed class LongInputTests
{
    private const int MaxErrorChars = 700;

    private static readonly string Long = new('x', 100_000);

    private static readonly Dictionary<string, Action<string>> Files = new()
    {
        ["policy"] = path => AccessPolicy.Load(path),
        ["master keys"] = path => _ = new Hosting.KeyFile(path).CurrentKeyId,
        ["token keys"] = path => KeyFile.Read(path),
        ["token"] = path => _ = new ClientTokens(new() { TokenFile = path }, TimeProvider.System),
        ["certificate"] = path => CertificateFormats.Certificates(new CertificateFiles().Read(path), null),
    };

    public static TheoryData<string> Kinds => [.. Files.Keys];

    [Theory]
    [MemberData(nameof(Kinds))]
    public void A_file_is_read_only_up_to_its_limit_and_never_quoted_whole(string kind)
    {
        string path = Path.GetTempFileName();
        try
        {
            foreach (string text in (string[])[$"{Long}: {Long}", $"? {Long}\n: 1", $"{{\"keys\": t{Long} }}"])
            {
                File.WriteAllText(path, text);
                Assert.InRange(Assert.ThrowsAny<Exception>(() => Files[kind](path)).Message.Length, 1, MaxErrorChars);
            }

            File.WriteAllBytes(path, new byte[(4 << 20) + 1]);
            Assert.Matches("limit of 4 MiB", Assert.ThrowsAny<Exception>(() => Files[kind](path)).Message);
        }
        finally
        {
            File.Delete(path);
        }
    }

    [Fact]
    public void An_excerpt_never_splits_a_character()
    {
        for (int shift = 0; shift < 4; shift++)
        {
            string text = Long[..shift] + string.Concat(Enumerable.Repeat("😀", 1000)) + Long[..(shift / 2)];
            Assert.All(
                [Excerpt.Of(text), Excerpt.Of(TestCluster.Bytes(text).Span), Excerpt.OfMessage(text)],
                part => Assert.DoesNotContain(part.EnumerateRunes(), rune => rune.Value == 0xFFFD));
        }
    }

    [Fact]
    public async Task No_text_field_of_any_call_comes_back_whole()
    {
        await using TestCluster cluster = await TestCluster.StartOnLoopbackAsync(1);
        await cluster.LeaderAsync();
        using GrpcChannel channel = GrpcChannel.ForAddress(cluster.AddressOf(1));
        Marshaller<byte[]> raw = new(bytes => bytes, bytes => bytes);
        MethodDescriptor[] methods =
        [
            .. from type in typeof(PutRequest).Assembly.GetTypes()
               where type.Name.EndsWith("Reflection", StringComparison.Ordinal)
               let file = type.GetProperty("Descriptor")?.GetValue(null) as FileDescriptor
               from service in file?.Services ?? []
               from method in service.Methods
               where !method.IsClientStreaming
               select method,
        ];
        List<string> problems = [];
        foreach (MethodDescriptor method in methods)
        {
            Method<byte[], byte[]> route =
                new(MethodType.ServerStreaming, method.Service.FullName, method.Name, raw, raw);
            foreach ((string field, IMessage request) in Variants(method.InputType, depth: 0))
            {
                using var call = channel.CreateCallInvoker().AsyncServerStreamingCall(
                    route, null, new(deadline: DateTime.UtcNow.AddSeconds(2)), request.ToByteArray());
                if (await Record.ExceptionAsync(() => call.ResponseStream.MoveNext()) is RpcException error
                    && (error.Status.Detail.Length > MaxErrorChars
                        || error.StatusCode is StatusCode.Internal or StatusCode.Unknown
                        || error.Status is { StatusCode: not StatusCode.DeadlineExceeded, DebugException: not null }))
                {
                    problems.Add($"{method.FullName} {field}: {error.StatusCode} {Excerpt.Of(error.Status.Detail)}");
                }
            }
        }

        Assert.InRange(methods.Length, 50, 1000);
        Assert.True(problems is [], string.Join('\n', problems));
    }

    // Each request has one long text, and otherwise names the store.
    private static IEnumerable<(string Field, IMessage Message)> Variants(MessageDescriptor type, int depth) =>
        from field in type.Fields.InFieldNumberOrder()
        where !field.IsMap
        from value in field.FieldType switch
        {
            FieldType.String => [("", Long)],
            FieldType.Message when depth < 2 && field.MessageType.File.Package == type.File.Package =>
                Variants(field.MessageType, depth + 1).Select(inner => ($".{inner.Field}", (object)inner.Message)),
            _ => Enumerable.Empty<(string, object)>(),
        }
        select (field.Name + value.Item1, With(field, value.Item2));

    private static IMessage With(FieldDescriptor field, object value)
    {
        IMessage message = field.ContainingType.Parser.ParseFrom(ByteString.Empty);
        if (field.ContainingType.FindFieldByName("group") is { FieldType: FieldType.String, IsRepeated: false } group)
        {
            group.Accessor.SetValue(message, TestCluster.Store);
        }

        if (field.IsRepeated)
        {
            ((System.Collections.IList)field.Accessor.GetValue(message)).Add(value);
        }
        else
        {
            field.Accessor.SetValue(message, value);
        }

        return message;
    }
}
