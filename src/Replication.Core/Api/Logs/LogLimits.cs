using Replication.Codecs;

namespace Replication;

/// <summary>The fixed limits of a log.</summary>
public static class LogLimits
{
    /// <summary>Gets the most records in a batch.</summary>
    public static int MaxBatchRecords => 10_000;

    /// <summary>Gets the most bytes of values and headers in a batch of several records.</summary>
    public static int MaxBatchBytes => 1 << 20;

    /// <summary>Gets the most headers of a record.</summary>
    public static int MaxHeaders => HeaderCodec.MaxHeaders;

    /// <summary>Gets the most UTF-8 bytes of a record's header names and values.</summary>
    public static int MaxHeaderBytes => HeaderCodec.MaxTextBytes;

    /// <summary>Gets the most named consumers of a log.</summary>
    public static int MaxConsumers => 256;
}
