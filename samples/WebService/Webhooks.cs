using Replication;

// snippet: sender
internal sealed record Webhook(string Type, string Id, long Quantity);

internal sealed class WebhookSender(HttpClient http, IConfiguration settings) : IQueueHandler<Webhook>
{
    public async ValueTask HandleAsync(QueueMessage<Webhook> message, CancellationToken cancellationToken)
    {
        if (settings["WebhookUrl"] is { Length: > 0 } url)
        {
            using var body = JsonContent.Create(message.Value, ShopJson.Default.Webhook);
            using HttpResponseMessage response = await http.PostAsync(url, body, cancellationToken);
            response.EnsureSuccessStatusCode();
        }
    }
}
// end

// snippet: report
internal sealed class SalesReport(JsonCollection<long> sales, JsonQueue<Webhook> webhooks) : IScheduledJob
{
    public async Task RunAsync(DateTimeOffset scheduledAt, LockHandle held, CancellationToken cancellationToken)
    {
        string day = $"{scheduledAt.AddDays(-1):O}"[..10];
        long sold = (await sales.GetAsync(day, cancellationToken))?.Value ?? 0;
        await webhooks.EnqueueAsync(new("sales", day, sold), id: day, cancellationToken: cancellationToken);
    }
}
// end
