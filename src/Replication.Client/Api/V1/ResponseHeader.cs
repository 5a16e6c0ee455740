namespace Replication.Grpc.Api.V1;

internal sealed partial class ResponseHeader
{
    // Reads that complete together have the same position.
    [ThreadStatic]
    private static (Replication.StorePosition Position, string? Text) _lastToken;

    public StorePosition Position => new(StoreId, HistoryId, Revision, new(Timestamp));

    public TimeSpan? Staleness => StalenessKnown ? Durations.FromMs(StalenessMs) : null;

    /// <summary>Sets the state that was served, and returns this header.</summary>
    public ResponseHeader At(in StorePosition position, TimeSpan? staleness = null)
    {
        (StoreId, HistoryId) = (position.StoreId, position.HistoryId);
        (Revision, Timestamp) = (position.Revision, position.Timestamp.Value);
        (StalenessKnown, StalenessMs) = (staleness.HasValue, staleness?.TotalMilliseconds ?? 0);
        return this;
    }

    /// <summary>Adds the token of the position. The .NET client derives it, so this is a separate step.</summary>
    public void AddSessionToken()
    {
        if (SessionToken.Length == 0)
        {
            ref (Replication.StorePosition Position, string? Text) last = ref _lastToken;
            if (last.Text is null || last.Position != Position)
            {
                last = (Position, Replication.SessionToken.At(Position).ToString());
            }

            SessionToken = last.Text;
        }
    }
}
