using System.Text;
using Replication.Geo;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Linking;

namespace Replication.Grpc.Tests.Linking;

[Trait("Size", "Large")]
public sealed class LinkCompressionTests : TwoSiteTest
{
    private const int Full = LinkFragments.FragmentBytes;

    [Fact]
    public void Messages_of_any_mixture_join_whole_and_announce_their_plain_size()
    {
        (Random random, FragmentCompressor compressor, LinkFragments joiner) = (new(1), new(), new());
        List<bool> compressed = [];
        for (int round = 0; round < 40; round++)
        {
            byte[] sent = [.. Json(random.Next(3 * Full)), .. Noise(round % 2 * random.Next(Full)), .. Json(round)];
            LinkFragment[] fragments = Pack(compressor, sent);
            ReadOnlyMemory<byte> joined = default;

            Assert.Equal(sent.Length, LinkFragments.BytesFrom(fragments[0]));
            Assert.Equal(1, fragments.Count(part => joiner.TryJoin(part, out joined)));
            Assert.True(joined.Span.SequenceEqual(sent));
            compressed.AddRange(fragments.Select(part => part.PlainBytes > 0));
        }

        Assert.Equal(2, compressed.Distinct().Count());
    }

    [Fact]
    public void Compression_pauses_on_data_that_does_not_shrink_and_then_resumes()
    {
        const int Most = FragmentCompressor.MaxSkippedFragments;
        FragmentCompressor compressor = new();

        Assert.All(Pack(compressor, Noise(100 * Full)), part => Assert.Equal(0u, part.PlainBytes));
        LinkFragment[] later = Pack(compressor, Json((Most + 5) * Full));

        int skipped = later.TakeWhile(part => part.PlainBytes == 0).Count();
        Assert.InRange(skipped, 1, Most);
        Assert.All(later[skipped..], part => Assert.InRange(part.Data.Length, 1, Full / 3));
    }

    [Theory, InlineData(-1, 0), InlineData(1, 0), InlineData(0, 10), InlineData(LinkFragments.MaxMessageBytes, 0)]
    public void A_fragment_that_does_not_have_its_announced_size_is_refused(int addedBytes, int cutBytes)
    {
        LinkFragment fragment = Pack(new(), Json(Full)).Single();
        fragment.PlainBytes = (uint)(Full + addedBytes);
        fragment.Data = ApiConversions.Wrap(fragment.Data.Memory[..^cutBytes]);

        Assert.Equal(
            LinkError.Invalid, Assert.Throws<LinkException>(() => new LinkFragments().TryJoin(fragment, out _)).Error);
    }

    [Fact]
    public async Task A_stream_is_compressed()
    {
        byte[] value = Encoding.ASCII.GetBytes(Convert.ToBase64String(Noise(3 << 18)));
        await West.FollowAsync(East);
        long before = East.Relays[0].ForwardedBytes;

        for (int put = 0; put < 4; put++)
        {
            await West.ReachAsync((await East.Store.PutAsync(Key, value)).Revision);
        }

        Assert.Equal(value, (await West.Store.GetAsync(Key, ReadConsistency.Eventual)).Value.ToArray());
        Assert.InRange(East.Relays[0].ForwardedBytes - before, 3 * value.Length, 3.8 * value.Length);
    }

    private static LinkFragment[] Pack(FragmentCompressor compressor, byte[] message) =>
        [.. LinkFragments.Split(message).Select(compressor.Compress)];

    private static byte[] Json(int bytes) => Encoding.ASCII.GetBytes(string.Concat(
        Enumerable.Range(0, (bytes / 20) + 1).Select(n => $$"""{"id":{{n}},"status":"paid"}""")))[..bytes];

    private static byte[] Noise(int bytes)
    {
        byte[] noise = new byte[bytes];
        new Random(bytes).NextBytes(noise);
        return noise;
    }
}
