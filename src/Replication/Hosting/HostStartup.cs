using Microsoft.Extensions.Logging;
using Replication.Diagnostics;
using Replication.Runtime;
using Replication.Runtime.Scrubbing;
using Replication.Storage.Encrypting;
using Replication.Storage.Files;
using Replication.Storage.Identity;

namespace Replication.Hosting;

/// <summary>Validates a host's definition, and builds its runtime.</summary>
internal static class HostStartup
{
    public static void Check(ReplicaHostDefinition definition)
    {
        List<string> failures = ReplicaHostOptionsValidator.Check(definition.Options);
        if (failures.Count > 0)
        {
            throw new ArgumentException($"The host's settings are invalid: {string.Join(' ', failures)}",
                nameof(definition));
        }

        NodeIdentity identity = definition.Directory.Identity;
        if (identity.NodeId != definition.Options.NodeId || identity.ClusterId != definition.Options.ClusterId)
        {
            throw new ArgumentException(
                $"The data directory belongs to node {identity.NodeId} of cluster {identity.ClusterId}, but the "
                    + $"settings are for node {definition.Options.NodeId} of cluster {definition.Options.ClusterId}.",
                nameof(definition));
        }

        definition.Directory.RequireLogOfKnownNode(DirectoryLayout.Log);
        if (definition.Options.HoldUpgrade && definition.Directory.Boots.Count > 0
            && CatalogVote.AdmitsOldReleases(definition.Directory.View))
        {
            throw new DataDirectoryException(
                "HoldUpgrade is set, but the data directory is below the level of release 0.5, and this release cannot "
                + "serve in older formats. Stop all nodes, take a copy of their directories, and start them without "
                + "HoldUpgrade. Nothing was changed.");
        }
    }

    /// <summary>Has all parts of the host reach the disk through one <see cref="NodeFiles"/>.</summary>
    public static NodeFiles WrapFiles(ReplicaHostDefinition definition)
    {
        IFileSystem given = definition.Directory.View;
        IFileSystem stored = (given as EncryptedFileSystem)?.Stored ?? given;
        ILogger logger = definition.LoggerFactory.CreateLogger("Replication");
        string?[] directories = [(stored as PhysicalFileSystem)?.Root, definition.Options.Backup.To];
        foreach (string exposure in directories.Select(PrivateFiles.FindExposure).OfType<string>())
        {
            logger.DirectoryExposed(exposure);
        }

        NodeFiles files = new(stored, logger);
        files.Copies = definition.Options.ScrubInterval > TimeSpan.Zero ? new(files) : null;
        definition.Directory.View = files;
        return files;
    }

    public static HostRuntime CreateRuntime(
        ReplicaHostDefinition definition, HostCatalog catalog, HostedGroups groups)
    {
        try
        {
            return new HostRuntime(new HostParts
            {
                Options = definition.Options,
                Directory = definition.Directory,
                Records = definition.Records,
                Transport = definition.Transport,
                LinkTransport = definition.LinkTransport,
                Groups = groups.WithCatalog,
                Catalog = catalog,
                Memory = groups.Memory,
                TimeProvider = definition.TimeProvider,
                LoggerFactory = definition.LoggerFactory,
                Metrics = new ReplicationMetrics(
                    definition.MeterFactory, definition.Options.ClusterId, definition.Options.NodeId),
            });
        }
        catch
        {
            groups.Dispose();
            throw;
        }
    }
}
