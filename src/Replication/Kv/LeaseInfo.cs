namespace Replication.Kv;

/// <summary>A lease. Its keys are deleted when it expires or is revoked.</summary>
/// <param name="Id">The id.</param>
/// <param name="Ttl">How long it lasts at least, counted from when a grant or keep-alive was sent.</param>
/// <param name="Remaining">The responding node's estimate of the time left.</param>
public readonly record struct LeaseInfo(long Id, TimeSpan Ttl, TimeSpan Remaining);
