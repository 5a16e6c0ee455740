using KvNode.Commands;

namespace Replication.ProcessTests.Nodes;

public sealed class HugePagesTests
{
    private const long Begin = 0x7f00_0020_0000;
    private const long End = 0x7f00_00a0_0000;

    [Theory]
    [InlineData("7f0000400000-7f0000800000 rw-p 00000000 00:00 0 ", 0x40, 0x60)]
    [InlineData("7f0000401000-7f00009ff000 rw-p 00000000 00:00 0 ", 0x60)]
    [InlineData("7f0000000000-7f0001000000 rw-p 00000000 00:00 0", 0x20, 0x40, 0x60, 0x80)]
    [InlineData("7f0000400000-7f0000800000 ---p 00000000 00:00 0 ")]
    [InlineData("7f0000400000-7f0000800000 rw-p 00000000 fe:00 77    /data/a-file")]
    [InlineData("7f0000400000-7f0000800000 rw-p 00000000 00:00 0     [stack]")]
    [InlineData("ffffffffff600000-ffffffffff601000 --xp 00000000 00:00 0     [vsyscall]")]
    public void Only_whole_pages_of_nameless_memory_in_use_within_the_heap_are_moved(string mapping, params int[] pages)
    {
        Assert.Equal(
            pages.Select(page => 0x7f00_0000_0000 + ((long)page << 16)), HugePages.Within([mapping], Begin, End));
    }
}
