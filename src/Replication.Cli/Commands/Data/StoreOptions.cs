using System.CommandLine;
using System.Text;
using Replication.Cli.Settings;

namespace Replication.Cli.Commands;

/// <summary>The options that select keys and the consistency of a read.</summary>
internal static class StoreOptions
{
    private static readonly Option<string> Prefix =
        CommandLine.Option("--prefix", "TEXT", "the keys that start with this", text => text);

    private static readonly Option<string> From =
        CommandLine.Option("--from", "KEY", "the first key of a range, included", text => text);

    private static readonly Option<string> To =
        CommandLine.Option("--to", "KEY", "the end of a range, excluded", text => text);

    private static readonly Option<ReadConsistency?> Consistency = CommandLine.Option<ReadConsistency?>(
        "--consistency", "LEVEL", "linearizable, lease, bounded:2s, snapshot:2s, session, prefix or eventual; "
        + "fallbacks follow after commas (default: the store's)", text => ReadConsistency.Parse(text));

    private static readonly Option<long?> Revision = CommandLine.Option<long?>(
        "--revision", "NUMBER", "read the state at this revision", text => StoreText.Positive(text));

    private static readonly Option<HybridTimestamp?> Timestamp = CommandLine.Option<HybridTimestamp?>(
        "--timestamp", "TIME", "read the state at an ISO 8601 time, or at the timestamp of a result",
        text => StoreText.Timestamp(text));

    public static Option<SessionTokens> Session { get; } = CommandLine.Option(
        "--session", "TOKEN", "the sessionToken of an earlier result; several are separated by commas",
        SessionTokens.Parse);

    public static Argument<string?> OptionalKey { get; } =
        new("KEY") { Description = "a single key, as UTF-8 text", Arity = ArgumentArity.ZeroOrOne };

    public static Command WithRange(this Command command) => command.With(Prefix, From, To);

    public static Command WithConsistency(this Command command) =>
        command.With(Consistency, Session, Revision, Timestamp);

    public static RangeBounds BoundsOf(ParseResult parsed)
    {
        return new(Bytes(Prefix), Bytes(From), Bytes(To));

        byte[]? Bytes(Option<string> bound) => parsed.GetValue(bound) is { } text ? Encoding.UTF8.GetBytes(text) : null;
    }

    public static ReadConsistency ConsistencyOf(ParseResult parsed, string? store = null) =>
        (parsed.GetValue(Consistency), parsed.GetValue(Session), parsed.GetValue(Revision), parsed.GetValue(Timestamp))
        switch
        {
            (var level, null, null, null) => level ?? default,
            (var level, { } tokens, null, null) =>
                WithToken(level ?? ReadConsistency.Session(), tokens.For(store ?? "kv")),
            (null, null, long revision, null) => ReadConsistency.Snapshot(revision),
            (null, null, null, { } timestamp) => ReadConsistency.Snapshot(timestamp),
            _ => throw new ArgumentException(
                "--revision and --timestamp select a snapshot. Give only one, without --consistency or --session."),
        };

    private static ReadConsistency WithToken(ReadConsistency levels, SessionToken token)
    {
        return HasSession(levels) ? levels.WithToken(token) : throw new ArgumentException(
            "That --consistency would ignore --session. Omit one of them, or use --consistency session.");

        static bool HasSession(ReadConsistency? list) =>
            list is { } first && (first.Level == ReadLevel.Session || HasSession(first.Fallback));
    }
}
