namespace Replication.Cli.Http;

/// <summary>The parts of <c>--http</c> that name stores and nodes.</summary>
[Flags]
internal enum HttpPages
{
    None = 0,
    Metrics = 1,
    Dashboard = 2,
}
