using OxyPlot;
using OxyPlot.Axes;
using OxyPlot.Legends;
using OxyPlot.Series;
using Replication.Load.Parts;

namespace Replication.Load.Page;

/// <summary>Draws the page's charts as SVG.</summary>
internal static class Charts
{
    public const string LatencyFile = "throughput-latency.svg";
    public const string SizeFile = "cost-size.svg";

    private static readonly string[] Colors = ["#0072B2", "#D55E00", "#009E73", "#555555"];

    public static void Write(string folder, PageResults results)
    {
        if (results.Parts.ContainsKey("puts"))
        {
            Save(Latency(results), Path.Combine(folder, LatencyFile), height: 420);
        }

        if (results.Parts.ContainsKey("size"))
        {
            Save(Size(results), Path.Combine(folder, SizeFile), height: 520);
        }
    }

    private static PlotModel Latency(PageResults results)
    {
        PlotModel chart = new() { Title = $"Durable puts from {string.Join(", ", StoreParts.Curve)} clients" };
        chart.Axes.Add(new LinearAxis { Title = "Puts/s", Position = AxisPosition.Bottom });
        chart.Axes.Add(new LinearAxis { Title = "p99 latency, ms", Key = "p99" });
        foreach (string system in (string[])["Replication", "etcd"])
        {
            Add(chart, system, "p99", StoreParts.Curve.Select(clients => $"put-{clients}/{system.ToLowerInvariant()}")
                .Select(figure => new DataPoint(results[figure], results[figure + "/p99"])));
        }

        return chart;
    }

    private static PlotModel Size(PageResults results)
    {
        PlotModel chart = new() { Title = "Cost against data size" };
        chart.Axes.Add(new LogarithmicAxis { Title = "Keys", Position = AxisPosition.Bottom, MinimumPadding = 0.03 });
        chart.Axes.Add(new LinearAxis { Title = "CPU of all nodes, µs", Key = "cpu", StartPosition = 0.54 });
        chart.Axes.Add(new LinearAxis { Title = "Largest node, MiB", Key = "space", EndPosition = 0.46 });
        Add(chart, "Put", "cpu", Points("put/cpu"));
        Add(chart, "Get", "cpu", Points("get/cpu"));
        Add(chart, "Peak memory", "space", Points("memory"));
        Add(chart, "Disk", "space", Points("disk"));
        return chart;

        IEnumerable<DataPoint> Points(string figure) =>
            results.Samples("keys").Select(keys => new DataPoint(keys, results[$"{keys}/{figure}"]));
    }

    private static void Add(PlotModel chart, string title, string axis, IEnumerable<DataPoint> points)
    {
        OxyColor color = OxyColor.Parse(Colors[chart.Series.Count]);
        LineSeries line = new() { Title = title, YAxisKey = axis, Color = color, MarkerFill = color, MarkerSize = 4 };
        line.MarkerType = chart.Series.Count % 2 == 0 ? MarkerType.Circle : MarkerType.Square;
        line.Points.AddRange(points);
        chart.Series.Add(line);
    }

    private static void Save(PlotModel chart, string path, int height)
    {
        chart.Background = OxyColors.White;
        chart.PlotAreaBorderColor = OxyColors.Transparent;
        chart.DefaultFont = "Arial";
        chart.TitleFontSize = 15;
        chart.Legends.Add(new Legend
        {
            LegendPlacement = LegendPlacement.Outside,
            LegendPosition = LegendPosition.TopCenter,
            LegendOrientation = LegendOrientation.Horizontal,
            LegendPadding = 14,
        });
        foreach (Axis axis in chart.Axes)
        {
            axis.Minimum = axis is LinearAxis ? 0 : double.NaN;
            axis.MaximumDataMargin = 16;
            axis.StringFormat = "#,0.#";
            axis.IntervalLength = axis.IsHorizontal() ? 120 : 50;
            axis.AxisTitleDistance = 20;
            axis.AxislineStyle = LineStyle.Solid;
            axis.MajorGridlineStyle = LineStyle.Solid;
            axis.MajorGridlineColor = OxyColors.Gainsboro;
        }

        using FileStream file = File.Create(path);
        new SvgExporter { Width = 760, Height = height, UseVerticalTextAlignmentWorkaround = true }.Export(chart, file);
    }
}
