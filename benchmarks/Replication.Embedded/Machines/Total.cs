namespace Replication.Embedded.Machines;

/// <summary>The state that both libraries replicate: the sum of the numbers that the commands start with.</summary>
internal sealed class Total
{
    private long _sum;

    public long Sum => Volatile.Read(ref _sum);

    public void Apply(ReadOnlySpan<byte> command) => _sum += BitConverter.ToInt32(command);

    public byte[] Save() => BitConverter.GetBytes(_sum);

    public void Restore(ReadOnlySpan<byte> snapshot) => _sum = BitConverter.ToInt64(snapshot);
}
