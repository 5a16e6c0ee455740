namespace Replication.Cli.Settings;

/// <summary>The value of <c>--session</c>. It takes several tokens to cover more than 32 stores or partitions.
/// </summary>
internal sealed class SessionTokens
{
    private readonly SessionToken[] _tokens;

    private SessionTokens(IEnumerable<SessionToken> tokens) => _tokens =
    [
        .. tokens.SelectMany(token => token.Positions.ToArray()).GroupBy(position => position.StoreId)
            .OrderBy(store => store.Key).SelectMany(store => Join(store).Positions.ToArray())
            .Chunk(SessionToken.MaxStores).Select(Join),
    ];

    public static SessionTokens None { get; } = new([]);

    public bool IsEmpty => _tokens.Length == 0;

    public static SessionTokens Parse(string text)
    {
        try
        {
            // jq prints the quotes unless it is given -r.
            SessionTokens all = new(
                text.Split(',', StringSplitOptions.TrimEntries).Select(part => SessionToken.Parse(part.Trim('"'))));
            return !all.IsEmpty ? all
                : throw new FormatException("The token is empty. Give that of an earlier result, or omit --session.");
        }
        catch (InvalidOperationException e)
        {
            throw new FormatException(e.Message, e);
        }
    }

    /// <summary>Gets the token to send to a store: all positions if they fit, or else its own and
    /// the latest, which orders writes by time.</summary>
    public SessionToken For(string store)
    {
        StorePosition[] all = [.. _tokens.SelectMany(token => token.Positions.ToArray())];
        long id = GroupId.FromName(store).Value;
        return all.Length <= SessionToken.MaxStores
            ? _tokens.FirstOrDefault(SessionToken.Empty)
            : Join(all.Where(position => position.StoreId == id).Append(all.MaxBy(position => position.Timestamp)));
    }

    public SessionTokens With(StorePosition position) => new([.. _tokens, SessionToken.At(position)]);

    public string TextWith(StorePosition position) => IsEmpty
        ? SessionToken.At(position).ToString()
        : string.Join<SessionToken>(',', With(position)._tokens);

    private static SessionToken Join(IEnumerable<StorePosition> positions) =>
        positions.Aggregate(SessionToken.Empty, (token, position) => token.Merge(SessionToken.At(position)));
}
