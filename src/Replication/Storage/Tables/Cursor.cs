namespace Replication.Storage.Tables;

/// <summary>Walks sorted rows in the direction that it was created with. For one thread at a time.</summary>
internal abstract class Cursor : IDisposable
{
    /// <summary>Gets the current key, valid until the cursor moves.</summary>
    public abstract ReadOnlySpan<byte> Key { get; }

    /// <summary>Gets the current <see cref="Payload"/>, valid until the cursor moves.</summary>
    public abstract ReadOnlySpan<byte> Content { get; }

    /// <summary>Moves to the first row at or after a key; in reverse, to the last row before it. An empty key is the
    /// start in either direction.</summary>
    /// <returns>Whether there is such a row.</returns>
    public abstract bool Seek(ReadOnlySpan<byte> key);

    /// <summary>Moves on from a current row.</summary>
    public abstract bool MoveNext();

    public virtual void Dispose()
    {
    }
}
