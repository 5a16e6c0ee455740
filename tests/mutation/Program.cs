using System.Reflection;
using System.Text.RegularExpressions;
using Replication.Mutation;

const string Mutants = "mutants.txt";
const string Results = "results.tsv";

switch (args)
{
    case ["instrument", string project, string filePattern]:
        File.WriteAllLines(Mutants, Instrumenter.Rewrite(project, filePattern));
        return 0;
    case ["test", string assembly, string mutantPattern, .. string[] testPatterns]:
        Test(TestCase.Find(Assembly.LoadFrom(assembly), testPatterns), mutantPattern);
        return 0;
    default:
        Console.Error.WriteLine("Start this program with tests/mutation/run.sh.");
        return 2;
}

static void Test(IEnumerable<TestCase> tests, string pattern)
{
    // An interrupted run leaves a line without an outcome.
    string[] earlier = File.Exists(Results) ? [.. File.ReadLines(Results).Where(line => !line.EndsWith('\t'))] : [];
    File.WriteAllLines(Results, earlier);
    HashSet<string> done = [.. earlier.Select(line => line.Split('\t')[0])];
    MutantRunner runner = new(tests);
    using StreamWriter results = new(Results, append: true) { AutoFlush = true };
    foreach ((int number, string mutant) in File.ReadLines(Mutants).Index())
    {
        if (!done.Contains(mutant) && Regex.IsMatch(mutant, pattern))
        {
            // If the mutant ends the process, run.sh completes the line.
            results.Write($"{mutant}\t");
            (string outcome, string test) = runner.Run(number);
            results.WriteLine($"{outcome}\t{test}");
        }
    }
}
