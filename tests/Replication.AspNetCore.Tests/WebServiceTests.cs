using System.Net;
using System.Net.Http.Json;
using Microsoft.AspNetCore.Mvc.Testing;

namespace Replication.AspNetCore.Tests;

public sealed class WebServiceTests
{
    [Fact]
    public async Task The_order_service_answers_conflicts_and_bad_input_with_their_status()
    {
        await using var factory = new WebApplicationFactory<Program>().WithWebHostBuilder(
            web => web.ConfigureServices(services => services.UseInMemoryReplicationNode()));
        using HttpClient http = factory.CreateClient();

        string? placed = await ExpectAsync(HttpStatusCode.OK, "PUT", "/1");
        await ExpectAsync(HttpStatusCode.Conflict, "PUT", "/1");
        await ExpectAsync(HttpStatusCode.OK, "PUT", "/1", placed);
        await ExpectAsync(HttpStatusCode.PreconditionFailed, "PUT", "/1", placed);
        await ExpectAsync(HttpStatusCode.BadRequest, "PUT", "/1", "\"7\"");
        await ExpectAsync(HttpStatusCode.BadRequest, "GET", "?next=abc");
        await ExpectAsync(HttpStatusCode.BadRequest, "GET", "?size=0");
        await ExpectAsync(HttpStatusCode.BadRequest, "PUT", $"/{new string('x', 5000)}");
        string? shipped = await ExpectAsync(HttpStatusCode.OK, "POST", "/1/ship");
        await ExpectAsync(HttpStatusCode.NoContent, "DELETE", "/1", shipped);

        await Wait.UntilAsync(async () => (await http.GetStringAsync("/events")).Contains("canceled"));
        Assert.Matches("placed.*changed.*shipped.*canceled", await http.GetStringAsync("/events"));

        Assert.Equal("Healthy", await Wait.RetryAsync(() => http.GetStringAsync("/health/primary"), _ => true));

        async Task<string?> ExpectAsync(HttpStatusCode status, string method, string path, string? etag = null)
        {
            using HttpRequestMessage request = new(new(method), $"/orders{path}");
            request.Content = JsonContent.Create(new { Item = "tea", Quantity = 2 });
            request.Headers.IfMatch.ParseAdd(etag);
            using HttpResponseMessage response = await http.SendAsync(request);
            Assert.Equal(status, response.StatusCode);
            return response.Headers.ETag?.Tag;
        }
    }
}
