using System.Buffers.Binary;
using System.Globalization;
using System.Security.Cryptography;
using Replication.Backup.Format;
using Replication.Primitives;
using Replication.Storage.Identity;

namespace Replication.Backup.Restoring;

/// <summary>What the members of a restore must agree on. The operator carries it to each of them as text.</summary>
/// <param name="Backup">The backup to restore.</param>
/// <param name="LastBackup">The newest backup whose epochs count, so that later ones change nothing.</param>
/// <param name="Incarnation">The new cluster's incarnation.</param>
/// <param name="Nonce">A random number that tells apart plans from the same second.</param>
/// <param name="Digest">A hash of these numbers and of everything else that decides what the members write.</param>
internal sealed record PlanId(int Backup, int LastBackup, int Incarnation, int Nonce, long Digest = 0)
{
    public static PlanId Parse(string text) =>
        text.Split('-') is [var backup, var last, var incarnation, var nonce, var digest]
        && Array.ConvertAll([backup, last, incarnation, nonce], ParseNumber) is [> 0, > 0, > 0, > 0] numbers
        && long.TryParse(digest, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out long hash)
            ? new(numbers[0], numbers[1], numbers[2], numbers[3], hash)
            : throw new BackupException(
                BackupError.Invalid, $"'{text}' is not the id of a restore plan. Copy the whole id from the plan.");

    /// <summary>Returns this id with the digest of a member's own inputs.</summary>
    public PlanId For(
        Guid cluster, RestoreLayout layout, RestorePlan[] plans, EpochFloors floors, RestoreOptions options)
    {
        long digest = Hash(writer =>
        {
            // Another release or engine may build a different state from the same files.
            writer.Write($"{this with { Digest = 0 }} {cluster} {typeof(PlanId).Assembly.GetName().Version}");
            writer.Write(options.Engines?.GetType().FullName ?? "");
            writer.Write(options.Revision ?? -1);
            writer.Write(options.Timestamp?.Value ?? -1);
            writer.Write(MembershipCodec.Write(layout.Members));
            foreach ((string store, int floor) in floors.List().OrderBy(each => each.Store, StringComparer.Ordinal))
            {
                writer.Write(store);
                writer.Write(floor);
            }

            foreach (RestorePlan plan in plans)
            {
                writer.Write(plan.Last.Name);
                writer.Write(MembershipCodec.Write(layout.MembersOf(plan.Last)));
                foreach (GroupCopy copy in plan.Copies)
                {
                    writer.Write(copy.State.Term);
                    writer.Write(copy.State.Index);
                    Array.ForEach(copy.Files, file => writer.Write(file.Sha256));
                }
            }
        });
        return this with { Digest = digest };
    }

    /// <summary>Derives a positive number that stands in for a random one, and is equal on all members.</summary>
    public long Derive(string name) => Math.Max(1, Hash(writer => writer.Write($"{this} {name}")));

    public override string ToString() => $"{Backup:x}-{LastBackup:x}-{Incarnation:x}-{Nonce:x}-{Digest:x16}";

    private static int ParseNumber(string text) =>
        int.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out int number) ? number : 0;

    private static long Hash(Action<BinaryWriter> write)
    {
        using MemoryStream bytes = new();
        using BinaryWriter writer = new(bytes);
        write(writer);
        bytes.Position = 0;
        return BinaryPrimitives.ReadInt64LittleEndian(SHA256.HashData(bytes)) & long.MaxValue;
    }
}
