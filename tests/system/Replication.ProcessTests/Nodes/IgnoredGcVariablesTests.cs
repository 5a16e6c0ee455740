using Replication.Cli.Runtime;

namespace Replication.ProcessTests.Nodes;

public sealed class IgnoredGcVariablesTests
{
    [Theory]
    [InlineData("DOTNET_GCHeapHardLimit=18000000;DOTNET_GCName=libclrgc.so;DOTNET_Other=0x1;GCx=0x1", "")]
    [InlineData("DOTNET_GCHeapHardLimit=18000000;COMPlus_GCHeapHardLimit=0x1", "")]
    [InlineData("DOTNET_GCgen0size=0x400000", "Set DOTNET_GCgen0size=400000 instead.")]
    [InlineData("COMPlus_gcServer=0", "Set DOTNET_gcServer=0 instead.")]
    [InlineData("DOTNET_GCHeapHardLimit=384MiB", "or use --memory-limit-bytes.")]
    public void Only_a_variable_without_effect_gets_a_warning(string environment, string advice)
    {
        IgnoredGcVariables ignored = new(
            environment.Split(';').Select(pair => pair.Split('=')).ToDictionary(pair => pair[0], pair => pair[1]));

        Assert.Empty(ignored.HeapLimits);
        Assert.Equal(advice.Length > 0 ? 1 : 0, ignored.Warnings.Count);
        Assert.All(ignored.Warnings, warning => Assert.EndsWith(advice, warning, StringComparison.Ordinal));
    }

    [Fact]
    public void Every_spelling_of_a_heap_limit_gives_its_value()
    {
        Random random = new(1);
        for (int i = 0; i < 500; i++)
        {
            ulong value = (ulong)random.NextInt64() >> random.Next(64);
            string setting = "GCHeapHardLimit" + Pick("", "SOH", "LOH", "POH") + Pick("", "Percent");
            string text = Pick($"0x{value:x}", $"0X{value:X}", $" {value:x}", $"{value:x20}");

            IgnoredGcVariables ignored = new(new() { [Pick("DOTNET_", "COMPlus_") + setting] = text });

            Assert.Equal(KeyValuePair.Create(setting, value), Assert.Single(ignored.HeapLimits));
            Assert.Empty(ignored.Warnings);
        }

        string Pick(params string[] choices) => choices[random.Next(choices.Length)];
    }
}
