namespace Replication.Embedded.Federated;

/// <summary>Prints measurements beside their baselines and targets.</summary>
internal static class Comparison
{
    public static void ShowHeader()
    {
        Console.WriteLine("| Measurement | Baseline | Measured | Ratio | Target | Met |");
        Console.WriteLine("| --- | ---: | ---: | ---: | ---: | --- |");
    }

    public static void Show(string name, double baseline, double measured, double target, bool isMinimum = false)
    {
        double ratio = measured / baseline;
        bool isMet = isMinimum ? ratio >= target : ratio <= target;
        Console.WriteLine($"| {name} | {baseline:N1} | {measured:N1} | {ratio:N3} "
            + $"| {(isMinimum ? '≥' : '≤')} {target:N3} | {(isMet ? "yes" : "no")} |");
    }

    public static double Quantile(this List<double> samples, double share) =>
        samples.Order().ElementAt((int)(samples.Count * share));
}
