using Microsoft.Extensions.DependencyInjection;
using Replication;

namespace Recipes;

public static class CollectionRecipes
{
    public static async Task<JsonPage<Order>> UseViewsAsync(JsonCollection<Order> orders)
    {
        // snippet: views
        await orders.WithDurability(WriteDurability.All).WithExpiry(TimeSpan.FromDays(30))
            .UpsertAsync("7", new Order("tea", 2));
        JsonPage<Order> page = await orders.WithConsistency(ReadConsistency.BoundedStaleness(TimeSpan.FromSeconds(5)))
            .GetPageAsync();
        // end
        return page;
    }

    public static async Task<string> WithdrawAsync(JsonCollection<int> balances)
    {
        JsonTransactionResult<int> result = await balances.TransactAsync(async tx =>
        {
            int left = ((await tx.GetAsync(balances, "ada"))?.Value ?? 0) - 30;
            if (left < 0)
            {
                return tx.Abort("The balance is too low.");
            }

            tx.Replace(balances, "ada", left);
            return tx.Commit(left);
        });
        string answer = result.Succeeded ? $"{result.Value} left" : $"{result.Reason}";
        return answer;
    }

    public static void AddTotals(IServiceCollection services)
    {
        services.AddJsonCollection<int>("orders", "totals/");
        services.AddInboxConsumer<Totals>(log: "events", name: "totals", store: "orders");
    }
}

public sealed class Totals(JsonCollection<int> totals) : IInboxHandler
{
    public async ValueTask<JsonTransactionDecision> HandleAsync(
        LogRecord record, JsonTransaction transaction, CancellationToken cancellationToken)
    {
        Order order = record.ReadJson<Order>()!;
        int sold = (await transaction.GetAsync(totals, order.Item))?.Value ?? 0;
        transaction.Upsert(totals, order.Item, sold + order.Quantity);
        return transaction.Commit();
    }
}
