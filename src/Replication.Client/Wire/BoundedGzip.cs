using System.IO.Compression;
using Grpc.Core;
using Grpc.Net.Compression;

namespace Replication.Grpc.Wire;

/// <summary>Gzip with the message size limit applied to the decompressed bytes too.</summary>
internal sealed class BoundedGzip(int maxBytes = BoundedGzip.MaxMessageBytes) : ICompressionProvider
{
    public const string Name = "gzip";

    /// <summary>The limit of a received message, which is also gRPC's default.</summary>
    public const int MaxMessageBytes = 4 << 20;

    public string EncodingName => Name;

    public Stream CreateCompressionStream(Stream stream, CompressionLevel? compressionLevel) =>
        new GZipStream(stream, compressionLevel ?? CompressionLevel.Fastest, leaveOpen: true);

    public Stream CreateDecompressionStream(Stream stream) => Decompress(stream);

    public MemoryStream Decompress(Stream stream)
    {
        using GZipStream gzip = new(stream, CompressionMode.Decompress);
        MemoryStream message = new();
        Span<byte> buffer = stackalloc byte[4096];
        while (gzip.Read(buffer) is var count and > 0)
        {
            if (message.Length + count > maxBytes)
            {
                throw new RpcException(new Status(
                    StatusCode.ResourceExhausted, $"The decompressed message exceeds {maxBytes} bytes."));
            }

            message.Write(buffer[..count]);
        }

        message.Position = 0;
        return message;
    }
}
