using Replication.Hosting;
using Replication.Kv.History;
using Replication.Kv.Leases;
using Replication.Storage.Engine;

namespace Replication;

/// <summary>Reads items and leases from the engine's rows.</summary>
internal static class RowConversions
{
    extension(KeyValueItem)
    {
        public static KeyValueItem Of(in KeyValueRecord record) =>
            KeyValueItem.Of(record.Key, record.Value, record.Version, record.Revisions);

        public static KeyValueItem Of(Row version, ReadOnlyMemory<byte> value) =>
            KeyValueItem.Of(version.Key, value, version.Index, version.Revisions);
    }

    extension(LeaseRow)
    {
        public static LeaseRow Of(Row row) => LeaseRow.FromFields(SystemRows.NumberOf(row), row.Revisions);
    }
}
