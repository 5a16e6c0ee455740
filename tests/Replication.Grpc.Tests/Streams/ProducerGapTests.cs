using Replication.Grpc.Tests.Continuity;

namespace Replication.Grpc.Tests.Streams;

[Trait("Size", "Large")]
public sealed class ProducerGapTests
{
    [Theory(Timeout = 180_000)]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_enqueuing_producer_passes_a_lost_record_only_with_a_callback(bool continues)
    {
        await using Scene scene = new(1);
        await scene.StartAsync();
        await using LogProducer kept = scene.Log.CreateProducer();
        await using LogProducer cut =
            scene.Log.CreateProducer(new() { OnRecordFailed = continues ? (_, _) => { } : null });
        await SendAsync(cut, 1);
        await scene.CopyAsync();
        await scene.PromoteAsync(links => links.SwitchoverAsync(Scene.Link));
        await SendAsync(cut, 2);
        await SendAsync(kept, 3);
        await scene.CopyAsync();
        await scene.OnStandbyAsync(links => links.PauseAsync(Scene.Link));
        await SendAsync(cut, 4);

        await scene.PromoteAsync(links => links.FailoverAsync(Scene.Link));

        // This reuses the lost position, so the log's length does not show the loss.
        await SendAsync(kept, 5);
        var error = await Assert.ThrowsAsync<KeyValueStoreException>(() => SendAsync(cut, 6));
        Assert.Contains("from position 4 on", error.Message, StringComparison.Ordinal);
        Assert.Equal(!continues, error.Message.Contains("The producer has stopped", StringComparison.Ordinal));
        Assert.Equal(continues ? null : error, await Record.ExceptionAsync(() => SendAsync(cut, 4)));
        List<int> stored = continues ? [1, 2, 3, 5, 4] : [1, 2, 3, 5];
        Assert.Equal(stored, await scene.Log.ReadAsync(1).Select(each => each.Value.Length).ToListAsync());
    }

    private static async Task SendAsync(LogProducer producer, int bytes)
    {
        await producer.EnqueueAsync(new byte[bytes]);
        await producer.FlushAsync();
    }
}
