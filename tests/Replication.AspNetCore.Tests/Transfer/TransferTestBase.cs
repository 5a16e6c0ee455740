using System.Text;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Time.Testing;

namespace Replication.AspNetCore.Tests.Transfer;

public abstract class TransferTestBase : Applications
{
    protected static MemoryStream Input(string text) => new(Encoding.UTF8.GetBytes(text));

    protected static string TextOf(MemoryStream output) => Encoding.UTF8.GetString(output.ToArray());

    protected static string Lines(int count, Func<int, string> line) =>
        string.Concat(Enumerable.Range(0, count).Select(i => line(i).Replace('\'', '"') + "\n"));

    protected static byte[] RandomData(Random random, int minLength) => random.Next(2) == 0
        ? random.GetItems<byte>([0, 10, 34, 92, 0x80, 0xC3, 0xED, 0xFF], random.Next(minLength, 12))
        : Encoding.UTF8.GetBytes(string.Concat(random.GetItems(
            ["a", "/", " ", "\"", "\\", "\r\n", "0", "é", "\u2028", "\uFEFF", "😀"], random.Next(minLength, 12))));

    /// <summary>Starts a node in memory whose clock stands still, so that nothing expires.</summary>
    protected async Task<IHost> StartNodeAsync(string settings = "")
    {
        IHost app = Build(settings, (services, section) => services
            .UseInMemoryReplicationNode(new FakeTimeProvider(DateTimeOffset.UtcNow))
            .AddReplicationNode(section).AddKeyValueStore("orders").AddReplicatedLog("events"));
        await app.StartAsync();
        return app;
    }

    /// <summary>Runs an action before it accepts its first bytes.</summary>
    protected sealed class SlowOutput(Func<Task> meanwhile) : MemoryStream
    {
        public override async ValueTask WriteAsync(
            ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
        {
            await (Length == 0 ? meanwhile() : Task.CompletedTask);
            await base.WriteAsync(buffer, cancellationToken);
        }
    }
}
