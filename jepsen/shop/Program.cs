using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;
using ShopService;

// Reloading would watch the working directory, which has the data of every node.
WebApplicationBuilder builder = WebApplication.CreateSlimBuilder(["--hostBuilder:reloadConfigOnChange=false"]);
var settings = ShopSettings.Parse(args);
builder.Configuration.AddInMemoryCollection(settings.Node);
builder.WebHost.UseUrls($"http://{settings.Http}");
builder.Logging.AddFilter("Microsoft.AspNetCore", LogLevel.Warning)
    .AddSimpleConsole(console =>
        (console.SingleLine, console.UseUtcTimestamp, console.TimestampFormat) = (true, true, "HH:mm:ss.fff "));

WebApplication app = settings.Has("field") ? Build<NotedOrder>() : Build<Order>();
app.Lifetime.ApplicationStarted.Register(() => Console.WriteLine("""{"event":"ready"}"""));
await app.RunAsync();

WebApplication Build<TOrder>()
    where TOrder : Order
{
    Shop<TOrder> shop = new(settings);
#if !PREVIOUS_RELEASE
    shop = settings.Has("seats") ? new ShopService.Seating.SeatingShop<TOrder>(settings) : shop;
#endif
    return shop.Build(builder);
}
