using Replication.Engines;

int keys = 10_000_000;
if (args is not ["replication" or "rocksdb", ..] || args.Length > 2
    || (args.Length == 2 && !(int.TryParse(args[1], out keys) && keys >= 1000)))
{
    Console.Error.WriteLine("Usage: Replication.Engines replication|rocksdb [KEYS, at least 1000]. Linux only.");
    return 2;
}

Console.WriteLine("| Engine | Operation | Per second | CPU µs | Write amplification | Space amplification | MiB |");
Console.WriteLine("| --- | --- | --- | --- | --- | --- | --- |");
DirectoryInfo directory = Directory.CreateTempSubdirectory("replication-engines-");
try
{
    using IEngine engine =
        args[0] == "rocksdb" ? new RocksEngine(directory.FullName) : new BuiltInEngine(directory.FullName);
    new Workload(args[0], engine, directory, keys).Run();
    return 0;
}
finally
{
    directory.Delete(recursive: true);
}
