using Replication.Storage.Snapshots;

namespace Replication.Backup.Format;

/// <summary>Connects the synchronous snapshot code to asynchronous I/O. Use it within <see cref="RunAsync"/>.</summary>
internal static class BlockingStream
{
    /// <summary>Runs work on its own thread, so that waiting does not starve the thread pool.</summary>
    public static Task<T> RunAsync<T>(Func<T> work) =>
        Task.Factory.StartNew(work, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <summary>Reads the files of a group as one stream, with one of them in memory.</summary>
    internal sealed class Reader(BackupLocation location, DataFile[] files) : OneWayStream
    {
        private ReadOnlyMemory<byte> _rest;
        private int _next;

        public override bool CanRead => true;

        public override bool CanWrite => false;

        /// <summary>Skips some bytes if the current file continues with them.</summary>
        public bool TrySkip(ReadOnlySpan<byte> mark)
        {
            Fill();
            bool isPresent = _rest.Span.StartsWith(mark);
            _rest = isPresent ? _rest[mark.Length..] : _rest;
            return isPresent;
        }

        public override int Read(Span<byte> buffer)
        {
            Fill();
            int count = Math.Min(buffer.Length, _rest.Length);
            _rest.Span[..count].CopyTo(buffer);
            _rest = _rest[count..];
            return count;
        }

        public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

        public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

        private void Fill()
        {
            while (_rest.IsEmpty && _next < files.Length)
            {
                _rest = location.ReadContentAsync(files[_next++]).GetAwaiter().GetResult();
            }
        }
    }

    /// <summary>Passes what is written on in chunks, which are valid until the receiver's task ends.</summary>
    internal sealed class Writer(Func<ReadOnlyMemory<byte>, Task> send, CancellationToken token) : OneWayStream
    {
        private readonly byte[] _chunk = new byte[64 << 10];
        private int _used;

        public override bool CanRead => false;

        public override bool CanWrite => true;

        public override void Write(ReadOnlySpan<byte> buffer)
        {
            while (!buffer.IsEmpty)
            {
                if (_used == _chunk.Length)
                {
                    Send();
                }

                int count = Math.Min(buffer.Length, _chunk.Length - _used);
                buffer[..count].CopyTo(_chunk.AsSpan(_used));
                buffer = buffer[count..];
                _used += count;
            }
        }

        public void Send()
        {
            token.ThrowIfCancellationRequested();
            send(_chunk.AsMemory(0, _used)).GetAwaiter().GetResult();
            _used = 0;
        }

        public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

        public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();
    }
}
