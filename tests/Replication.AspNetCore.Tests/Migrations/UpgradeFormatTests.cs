using System.Text;
using Recipes;
using Replication.AspNetCore.Tests.Values;
using Replication.Indexing;
using Replication.Patterns.Collections;

namespace Replication.AspNetCore.Tests.Migrations;

/// <summary>The stored bytes of marks and checkpoints.</summary>
public sealed class UpgradeFormatTests : StoredJson
{
    private const string Marked =
        "{'firstName':'Mary Ann','lastName':'Smith','balance':1,'name':'Mary Ann Smith',"
        + "'_upgrades':'split,b;split=17fe2d462960006e;;c4b5b5d64ec2889f'}";

    [Fact]
    public async Task A_mark_keeps_its_bytes()
    {
        await Items<Saver>().WithUpgrade("split", Names.Split, Names.Join).WithUpgrade("b", _ => { })
            .AddAsync("1", new("Mary Ann", "Smith", 1));

        Assert.Equal(Marked, await StoredAsync());
    }

    [Fact]
    public void A_checkpoint_keeps_its_bytes_and_holds_only_in_its_history()
    {
        byte[] json = Encoding.UTF8.GetBytes(
            ("{'version':1,'historyId':5,'revision':6,'after':'YQ==','isScanned':true,'checked':3,'upgraded':2,"
                + "'failed':1,'lastError':'e'}").Replace('\'', '"'));

        Assert.Equal(json, PassCheckpoint.Read(json, 5).ToBytes());
        Assert.Equal(0, PassCheckpoint.Read(json, 6).Checked);
        Assert.Equal(0, PassCheckpoint.Read(json.AsSpan(1), 5).Checked);
    }

    [Fact]
    public void Any_edit_makes_a_mark_invalid_and_none_breaks_its_parser()
    {
        byte[] marked = Encoding.UTF8.GetBytes(Marked.Replace('\'', '"'));
        Assert.Equal([true, true, false, false], ((string[])["split", "b", "spli", "B"]).Select(Has));
        Assert.True(UpgradeMark.Has(UpgradeNotes.Parse("b;;;").Mark("{}"u8), "b"));

        Random random = new(1);
        for (int round = 0; round < 5000; round++)
        {
            int from = random.Next(marked.Length), to = Math.Min(marked.Length, from + (1 << random.Next(9)) - 1);
            byte[] edited = [.. marked[..from], .. random.GetItems("\";,=a}\\"u8, random.Next(3)), .. marked[to..]];

            Assert.Equal(edited.SequenceEqual(marked), UpgradeMark.Has(edited, "b"));
            UpgradeNotes notes = UpgradeNotes.Parse(Encoding.UTF8.GetString(edited));
            Assert.Equal(notes.Effects, UpgradeNotes.Read(notes.Mark("{}"u8), out _)!.Effects);
        }

        bool Has(string name) => UpgradeMark.Has(marked, name);
    }
}
