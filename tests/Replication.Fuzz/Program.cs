using Replication.Fuzz;
using SharpFuzz;

// Instrumented code must not run before the fuzzer has started.
Lazy<ParserTargets> targets = new(() => new ParserTargets());
switch (args)
{
    case ["seed", "manifest" or "table", string path]:
        File.WriteAllBytes(path, targets.Value.SeedOf(args[1]));
        return 0;
    case ["replay", "manifest" or "table", string path]:
        Console.WriteLine(targets.Value.Run(args[1], File.ReadAllBytes(path))?.Message ?? "Accepted.");
        return 0;
    case ["fuzz", "manifest" or "table"]:
        Fuzzer.OutOfProcess.Run(stream =>
        {
            using MemoryStream input = new();
            stream.CopyTo(input);
            targets.Value.Run(args[1], input.ToArray());
        });
        return 0;
    default:
        Console.Error.WriteLine("Usage: (seed | replay) (manifest | table) FILE. To fuzz, run fuzz.sh.");
        return 2;
}
