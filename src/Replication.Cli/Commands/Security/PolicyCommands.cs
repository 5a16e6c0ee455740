using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Access;
using Replication.Access.Rules;
using Replication.Cli.Output;

namespace Replication.Cli.Commands;

/// <summary>The commands for policy files. They need no cluster.</summary>
internal static class PolicyCommands
{
    private static readonly Argument<string> PolicyFile = new("FILE") { Description = "the policy" };

    private static readonly Argument<string> Key =
        CommandLine.Argument("KEY", "a key (default: all keys)", text => text, isOptional: true);

    private static readonly Option<string> Prefix = Text("--prefix", "explain a prefix instead of a key");
    private static readonly Option<string> Store = Text("--store", "the store, log or state machine (default: kv)");
    private static readonly Option<string> Subject = Text("--subject", "the subject of the caller's token");
    private static readonly Option<string> Issuer = Text("--issuer", "the issuer of the caller's token");
    private static readonly Option<string> Region = Text("--region", "the caller's attested region");

    private static readonly Option<string[]> Names =
        new("--certificate-name") { HelpName = "NAME", Description = "a name in the caller's certificate; repeatable" };

    private static readonly Option<string[]> Claims =
        new("--claim") { HelpName = "NAME=VALUE", Description = "a claim of the caller's token; repeatable" };

    private static readonly Option<bool> Strict = CommandLine.Flag("--strict", "treat warnings as errors");

    public static Command Create() => new("policy", "Check, test or explain an access policy file.")
    {
        Define(new("check", "Validate a policy.") { PolicyFile, Strict }, Check),
        Define(new("test", "Run the 'tests' section of a policy.") { PolicyFile }, Test),
        Define(
            new("explain", "Show a caller's rights and the rules behind them.")
            {
                PolicyFile, Key, Prefix, Store, Names, Subject, Issuer, Claims, Region,
            },
            Explain),
    };

    private static Option<string> Text(string name, string description) =>
        CommandLine.Option(name, "TEXT", description, text => text);

    private static Command Define(Command command, Func<ParseResult, AccessPolicy, ExitCode> action) => command.Runs(
        parsed => Task.FromResult(action(parsed, Load(parsed.GetRequiredValue(PolicyFile)))));

    private static AccessPolicy Load(string path)
    {
        AccessPolicy policy = AccessPolicy.Load(path);
        foreach (string warning in policy.Warnings)
        {
            Console.Error.WriteLine($"Warning: {warning}");
        }

        return policy;
    }

    private static ExitCode Check(ParseResult parsed, AccessPolicy policy)
    {
        if (policy.Warnings.Count > 0 && parsed.GetValue(Strict))
        {
            throw new ArgumentException($"{policy.Source} has warnings. Correct them, or leave out --strict.");
        }

        int rules = policy.Document.Rules.Length + policy.Document.Residency.Length;
        string warnings = policy.Warnings.Count > 0 ? $", warnings: {policy.Warnings.Count}" : "";
        JsonObject result = new()
        {
            ["valid"] = true,
            ["rules"] = rules,
            ["fingerprint"] = policy.Fingerprint,
            ["warnings"] = policy.Warnings.ToJsonArray(),
        };
        Print(parsed, result, $"{policy.Source} is valid (rules: {rules}{warnings}, sha256 {policy.Fingerprint}).");
        return ExitCode.Stopped;
    }

    private static ExitCode Test(ParseResult parsed, AccessPolicy policy)
    {
        PolicyTest[] tests = policy.Document.Tests is [_, ..] found
            ? found
            : throw new ArgumentException($"{policy.Source} has no tests. Add a 'tests' section.");
        var failures = tests.Select(test => (line: test.Line, problem: test.Run(policy)))
            .Where(result => result.problem is not null).ToList();
        int passed = tests.Length - failures.Count;
        JsonArray failed = failures.ToJsonArray(f => new JsonObject { ["line"] = f.line, ["problem"] = f.problem });
        Print(
            parsed, new() { ["passed"] = passed, ["failures"] = failed },
            failures.Select(failure => $"{policy.Source}:{failure.line}: {failure.problem}")
                .Append($"{passed} passed, {failures.Count} failed"));
        return failures.Count == 0 ? ExitCode.Stopped : ExitCode.ConditionFailed;
    }

    private static ExitCode Explain(ParseResult parsed, AccessPolicy policy)
    {
        KeyRange range = (parsed.GetValue(Key), parsed.GetValue(Prefix)) switch
        {
            (null, var prefix) => KeyRange.Prefix(prefix ?? ""),
            ({ Length: > 0 } key, null) => KeyRange.Key(key),
            _ => throw new ArgumentException("Give either a non-empty KEY or --prefix."),
        };
        (Principal caller, string store) = (CallerOf(parsed), parsed.GetValue(Store) ?? "kv");
        StoreRights rights = policy.RightsOf(caller, store);
        string[] reasons = [.. policy.Explain(caller, store, range)];
        JsonObject result = new()
        {
            ["read"] = Verdict(AccessRights.Read),
            ["write"] = Verdict(AccessRights.Write),
            ["admin"] = Verdict(AccessRights.Admin),
            ["masked"] = rights.IsMasked(range),
            ["reasons"] = reasons.ToJsonArray(),
        };
        Print(
            parsed, result,
            [$"read: {result["read"]}", $"write: {result["write"]}", $"admin: {result["admin"]}", .. reasons]);
        return ExitCode.Stopped;

        string Verdict(AccessRights right) =>
            rights.AllowsAll(right, range) ? "allowed" : rights.AllowsAny(right, range) ? "partly allowed" : "denied";
    }

    private static Principal CallerOf(ParseResult parsed) => new()
    {
        CertificateNames = parsed.GetValue(Names) ?? [],
        Subject = parsed.GetValue(Subject),
        Issuer = parsed.GetValue(Issuer),
        Region = parsed.GetValue(Region),
        Claims = [.. (parsed.GetValue(Claims) ?? []).Select(ClaimOf)],
    };

    private static KeyValuePair<string, string> ClaimOf(string text) => text.Split('=', 2) is [var name, var value]
        ? new(name, value)
        : throw new ArgumentException($"--claim is \"{text}\": NAME=VALUE is expected.");

    private static void Print(ParseResult parsed, JsonObject json, params IEnumerable<string> lines)
    {
        if (parsed.GetValue(CommandLine.Json))
        {
            ReportLine.Write(json);
        }
        else
        {
            Console.WriteLine(string.Join(Environment.NewLine, lines.Select(DataText.Printable)));
        }
    }
}
