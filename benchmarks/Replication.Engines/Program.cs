using Replication.Engines;

int count = args is ["manifest", ..] ? 50_000 : 10_000_000;
if (args is not ["replication" or "rocksdb" or "manifest", ..] || args.Length > 2
    || (args.Length == 2 && !(int.TryParse(args[1], out count) && count >= 1000)))
{
    Console.Error.WriteLine(
        "Usage: Replication.Engines replication|rocksdb [KEYS], or manifest [FILES]. At least 1000. Linux only.");
    return 2;
}

DirectoryInfo directory = Directory.CreateTempSubdirectory("replication-engines-");
try
{
    if (args[0] == "manifest")
    {
        new ManifestCost(directory.FullName, count).Run();
        return 0;
    }

    Console.WriteLine("| Engine | Operation | Per second | CPU µs | Write amplification | Space amplification | MiB |");
    Console.WriteLine("| --- | --- | --- | --- | --- | --- | --- |");
    using IEngine engine =
        args[0] == "rocksdb" ? new RocksEngine(directory.FullName) : new BuiltInEngine(directory.FullName);
    new Workload(args[0], engine, directory, count).Run();
    return 0;
}
finally
{
    directory.Delete(recursive: true);
}
