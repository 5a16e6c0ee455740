using Replication.Hosting;
using Replication.Testing.Simulation;

namespace Replication.Tests.Storage.Files;

public sealed class SimulatedDiskConformanceTests : FileSystemConformance
{
    protected override IFileSystem Files { get; } = new SimulatedDisk(1);
}

public sealed class DeferringDiskConformanceTests : FileSystemConformance
{
    protected override IFileSystem Files { get; } = new SimulatedDisk(1) { DefersDurability = true };
}
