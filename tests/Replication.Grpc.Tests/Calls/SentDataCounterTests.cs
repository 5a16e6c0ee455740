using Replication.Grpc.Buffering;

namespace Replication.Grpc.Tests.Calls;

public sealed class SentDataCounterTests
{
    [Fact]
    public void Only_the_data_of_a_stream_counts_however_the_output_is_split()
    {
        byte[] output =
        [
            0, 0, 2, 1, 4, 0, 0, 0, 3, 0, 0,                // HEADERS of stream 3
            0, 1, 4, 0, 0, 0, 0, 0, 3, .. new byte[260],    // DATA of stream 3
            0, 0, 0, 4, 1, 0, 0, 0, 0,                      // SETTINGS
            0, 0, 1, 0, 0, 0, 0, 1, 3, 0,                   // DATA of stream 259
            0, 0, 3, 0, 0, 0, 0, 0, 3, 0, 0, 0,             // DATA of stream 3
        ];
        for (int size = 1; size <= output.Length; size++)
        {
            SentDataCounter counter = new();
            counter.Add(3);
            Task all = counter.WaitAsync(3, 263);
            foreach (byte[] part in output.Chunk(size))
            {
                counter.Observe(part);
            }

            Assert.True(all.IsCompleted);
            Assert.False(counter.WaitAsync(3, 264).IsCompleted);
        }
    }
}
