using System.Collections.Immutable;
using System.Text.Json.Serialization;

namespace Replication.Generated;

/// <summary>Faults that only a long run of the generated test finds.</summary>
public sealed class RareShapeTests
{
    [Fact]
    public async Task A_struct_that_is_left_out_as_default_keeps_its_unknown_members()
    {
        await using Node node = await Node.StartAsync();
        await node.Store.PutAsync("pins/1", """{"at":{"x":1,"z":7}}""");

        await new JsonCollection<Pin>(node.Store, "pins/").UpdateAsync("1", _ => new(default));

        Assert.Equal("""{"at":{"x":0,"z":7}}""", await node.Store.GetStringAsync("pins/1"));
    }

    [Fact]
    public async Task A_field_that_is_left_out_is_refused_if_its_initial_value_has_another_type()
    {
        await using Node node = await Node.StartAsync();
        JsonCollection<Note> notes = new(node.Store, "notes/", new JsonCollectionOptions { SerializerOptions = new() });

        var error = await Assert.ThrowsAsync<NotSupportedException>(() => notes.AddAsync("1", new() { Body = 1 }));

        Assert.Contains("Note.Body", error.Message);
    }

    [Fact]
    public async Task An_immutable_array_that_is_not_written_may_come_back_as_its_default()
    {
        await using Node node = await Node.StartAsync();

        await node.Store.PutJsonAsync("draft", new Draft { Lines = ["a"] });

        Assert.Equal("{}", await node.Store.GetStringAsync("draft"));
    }

    internal sealed class Note
    {
        public object Body = "none";

        public int Number { get; set; }
    }

    internal sealed class Draft
    {
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWriting)]
        public ImmutableArray<string> Lines { get; set; }
    }

    internal readonly record struct Place(int X);

    internal sealed record Pin([property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] Place At);
}
