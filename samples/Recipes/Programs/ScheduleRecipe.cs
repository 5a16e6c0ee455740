using Microsoft.Extensions.DependencyInjection;
using Replication;

namespace Recipes.Programs;

public static class ScheduleRecipe
{
    public static void Register(IServiceCollection services)
    {
        // snippet: register
        services.AddScheduledJob<Statements>("shop", name: "statements", cron: "0 2 * * *", timeZone: "Europe/Berlin");
        // end
    }
}

public sealed class Statements(JsonCollection<int> orders, JsonCollection<string> reports) : IScheduledJob
{
    public async Task RunAsync(DateTimeOffset scheduledAt, LockHandle held, CancellationToken cancellationToken)
    {
        long count = await orders.CountAsync(cancellationToken);
        await reports.WithGuard(held.Guard).AddAsync($"{scheduledAt:yyyy-MM-dd}", $"{count} orders", cancellationToken);
    }
}
