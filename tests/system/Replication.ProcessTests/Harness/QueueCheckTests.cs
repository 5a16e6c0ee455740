using System.Text.Json;
using Harness.Disasters.Checks;
using Harness.Operations;

namespace Replication.ProcessTests.Harness;

public sealed class QueueCheckTests
{
    private readonly QueueCheck _check = new();

    [Theory]
    [InlineData("o1/a=5 o1/b=7", "order o1 had its effect 2 times")]
    [InlineData("o1/a=-2", "order o1 ran 2 ms early")]
    [InlineData("o9/a=5", "order o9 had its effect, but the order does not exist")]
    public void A_repeated_early_or_stray_effect_is_a_violation(string effects, string problem) =>
        Assert.Contains(problem, Assert.Throws<ViolationException>(() => Check(effects)).Message);

    [Fact]
    public void Each_order_with_a_seat_is_awaited_until_its_message_has_run()
    {
        Assert.StartsWith("Not exercised", _check.Verdict.Reason);
        Assert.Equal(["o2"], Check("o1/a=0"));

        _check.NoteImported(["placed/o2", "shipped/o1"]);
        Assert.Empty(Check("o1/a=0 o2/a=9"));
        Assert.Equal(
            "2 messages had their effect once, and none early. Imports brought back 1 of them.",
            _check.Verdict.Reason);
    }

    private static JsonElement Row(string key, string value) => JsonSerializer.SerializeToElement(new { key, value });

    private string[] Check(string effects) => _check.Check(
        [
            Row("orders/o1", """{"seat":1}"""), Row("orders/o2", """{"seat":2}"""), Row("orders/old", "{}"),
            .. effects.Split(' ').Select(effect => effect.Split('=')).Select(at => Row($"reminders/{at[0]}", at[1])),
        ],
        ["o1", "o2", "old"]);
}
