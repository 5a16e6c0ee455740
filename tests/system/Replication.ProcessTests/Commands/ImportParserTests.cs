using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Replication.Cli.Settings;
using Replication.Cli.Transfer;
using Replication.Patterns.Transfer;

namespace Replication.ProcessTests.Commands;

public sealed class ImportParserTests
{
    private static readonly string[] Pieces =
        ["a", "007", "1e3", " ", ",", ";", "\t", "|", "\"", "\\", "\n", "{", "]", "//", "é", "表", "😀"];

    private static readonly Encoding[] Encodings =
        [new UTF8Encoding(false), Encoding.UTF8, Encoding.Unicode, Encoding.BigEndianUnicode, Encoding.UTF32];

    [Fact]
    public async Task A_table_gives_the_same_records_however_it_was_saved()
    {
        for (int seed = 0; seed < 1000; seed++)
        {
            Random random = new(seed);
            string[][] rows =
                [.. Enumerable.Range(0, random.Next(5)).Select(i => new[] { Cell(random), $"0{i}", Cell(random) })];

            Collector read = await ReadAsync(Save(rows, random), isCsv: true);

            Assert.Equal(
                rows.Select(row => $"{seed} {row[1]} name={row[0]}&id={row[1]}&note={row[2]}"),
                read.Rows.Select(row => $"{seed} {row.Key} "
                    + string.Join('&', JsonNode.Parse(row.Value)!.AsObject().Select(f => $"{f.Key}={f.Value}"))));
        }
    }

    [Fact]
    public async Task Json_gives_the_same_records_and_lines_for_any_layout_and_buffer_size()
    {
        for (int seed = 0; seed < 1000; seed++)
        {
            Random random = new(seed);
            (string text, var expected) = RandomJson(random);
            using Collector read = new(seed % 2 == 0 ? new() : new() { KeyField = "KEY", ValueField = "value" });
            Stream utf8 = await ImportText.OpenAsync(new MemoryStream(Encode(text, random)), null, default);

            await JsonInput.ReadAsync(utf8, read, bufferBytes: random.Next(1, 200));

            Assert.Equal(expected, read.Rows);
        }
    }

    [Theory]
    [InlineData("id", ",", 1_000_000, "\n1\n", 1)]
    [InlineData("id,a\n1", ",x", 1_000_000, "\n", 2)]
    [InlineData("id,a\n1,", "\u0001", 5_000_000, "\n", 2)]
    public async Task A_row_beyond_a_limit_gets_a_short_refusal(
        string start, string part, int count, string end, int line)
    {
        byte[] file = Encoding.UTF8.GetBytes(start + string.Concat(Enumerable.Repeat(part, count)) + end);

        var error = await Assert.ThrowsAsync<ImportFormatException>(() => ReadAsync(file, isCsv: true));

        Assert.Equal(line, error.Line);
        Assert.InRange(error.Message.Length, 1, 500);
    }

    [Fact]
    public async Task The_fast_path_for_plain_lines_agrees_with_the_parser()
    {
        for (int seed = 0; seed < 2000; seed++)
        {
            Random random = new(seed);
            byte[] file = Encoding.UTF8.GetBytes(Pick(random, "[", "[]", "[]", "[]") + string.Concat(Enumerable
                .Range(0, 8).Select(i => $"\n{{\"key\":\"{i}\",\"value\":\"{Pick(random, Pieces)}n\"}}")));
            file[random.Next(2, file.Length)] ^= Pick<byte>(random, 0, 0, 0x80, 1);

            // The fast path starts only at the beginning of a later buffer.
            Assert.Equal(await DescribeAsync(file, file.Length + 1), await DescribeAsync(file, random.Next(1, 90)));
        }

        static async Task<string> DescribeAsync(byte[] file, int bufferBytes)
        {
            using Collector read = new(new());
            var error = (ImportFormatException?)await Record.ExceptionAsync(
                () => JsonInput.ReadAsync(new MemoryStream(file), read, bufferBytes));
            return $"{string.Concat(read.Rows)} {error?.Line}";
        }
    }

    [Fact]
    public async Task Damaged_input_is_read_or_refused_with_a_line()
    {
        const string Export = """
            {"export":{"kind":"store","format":1}}
            {"keyBase64":"\/w==","value":{"a":"\ud83d\ude00"},"ttlMs":1000}
            {"key":1,"valueBase64":"/w==","expiresAt":"2090-01-01T00:00:00Z"}
            {"export":{"kind":"end","records":2}}
            """;
        Assert.Equal(2, (await ReadAsync(Encoding.UTF8.GetBytes(Export), isCsv: false)).Rows.Count);
        for (int length = 0; length < Export.Length; length++)
        {
            byte[] part = Encoding.UTF8.GetBytes(Export[..length]);
            await Assert.ThrowsAsync<ImportFormatException>(() => ReadAsync(part, isCsv: false));
        }

        for (int seed = 0; seed < 3000; seed++)
        {
            Random random = new(seed);
            bool isCsv = seed % 3 == 0;
            byte[] file = isCsv ? Save([[Cell(random), "1", Cell(random)]], random)
                : Encode(seed % 3 == 1 ? Export : RandomJson(random).Text, random);
            file[random.Next(file.Length)] = seed % 2 == 0 ? (byte)random.Next(256) : (byte)Pick(random, Pieces)[0];

            Exception? error = await Record.ExceptionAsync(() => ReadAsync(file, isCsv));

            Assert.True(error is null or ImportFormatException { Line: > 0 }, $"Seed {seed}: {error}");
        }
    }

    [Theory]
    [InlineData("id,a\n1,\"x\n2,y\n", 2, "not closed")]
    [InlineData("id,a,b\n1,5\" disk,\"x\n2,y,z\n", 2, "not closed")]
    [InlineData("id,a\n1,\"BOX 95, \"D\"\"\n", 2, "misplaced")]
    [InlineData("id,a\n1,\"x\ny\"\n\n2,x,y\n", 5, "has 3")]
    [InlineData("id,a\r1,x\r2", 3, "has 1")]
    [InlineData("\"id\"\t\"a\"\n1\t\"cut off", 2, "not closed")]
    [InlineData("id,a,b\n1,5\" disk,\"x\" y\n", 2, "misplaced")]
    [InlineData("Report\n\nids;a\n1;x\n", 3, "did you mean ids")]
    [InlineData("Sorted by,id\nid,a\n1,x\n", 1, "--header-line")]
    [InlineData("code,a\nfr,x\nid,y\nit,z\n", 3, "--header-line")]
    [InlineData("code,a\nfr,x\n\nid,a,b\n1,x,y\n", 4, "--header-line")]
    [InlineData("7,x\n\nid,a\n1,x\n", 3, "--header-line")]
    [InlineData("id,a;id\n1,2;3\n", 1, "--separator")]
    [InlineData("id,a\n1,x\n2,Zoë\n", 3, "--encoding")]
    [InlineData("id,a\n1,5\nTotal,5\n\n", 3, "like a total")]
    [InlineData("i\0d\0\n\01\0", 1, "--encoding utf-16")]
    [InlineData("\u00FF\u00FEi\0d\0\n\0\0\u00D8x\0", 2, "--encoding")]
    [InlineData("```json\n{\"id\":1}\n```", 1, "Markdown")]
    [InlineData("PK\u0003\u0004", 1, "workbook")]
    [InlineData("", 1, "empty")]
    public async Task A_bad_or_ambiguous_table_is_refused_with_its_line(string text, long line, string message)
    {
        var error = await Assert.ThrowsAsync<ImportFormatException>(
            () => ReadAsync(Encoding.Latin1.GetBytes(text), isCsv: true));

        Assert.Contains(message, error.Message);
        Assert.Equal(line, error.Line);
    }

    [Theory]
    [InlineData("id,a\n1,5\" disk", null, """{"id":"1","a":"5\" disk"}""")]
    [InlineData("\"id\", \"a\"\n1, \"x, y\"", null, """{"id":"1","a":"x, y"}""")]
    [InlineData("Customers\n\nid\na;b", null, """{"id":"a;b"}""")]
    [InlineData("Sorted by,id\nid,a\n1,x", 2, """{"id":"1","a":"x"}""")]
    [InlineData("\"\",\"id\"\n\"1\",7", null, """{"column1":"1","id":"7"}""")]
    [InlineData(",id,a,A,a_2\n0,1,x,y,z", null, """{"column1":"0","id":"1","a":"x","a_3":"y","a_2":"z"}""")]
    [InlineData("id,a\n1,x\nid,a\n\uFEFF\"ID\",\"a\"\n", null, """{"id":"1","a":"x"}""")]
    [InlineData("id\ta\n1\t\"Weird Al\" live", null, """{"id":"1","a":"\"Weird Al\" live"}""")]
    public async Task Unusual_tables_are_read(string text, int? headerLine, string value)
    {
        Collector read = await ReadAsync(Encoding.UTF8.GetBytes(text), isCsv: true, new(HeaderLine: headerLine));

        Assert.Equal(value, Assert.Single(read.Rows).Value);
    }

    [Theory]
    [InlineData("latin1", "latin1", false)]
    [InlineData("utf-16", "utf-16", false)]
    [InlineData("utf-16BE", "utf-16", true)]
    [InlineData("utf-8", "latin1", true)]
    public async Task A_byte_order_mark_or_else_the_given_encoding_decides(string saved, string given, bool hasMark)
    {
        byte[] file = Encoding.GetEncoding(saved).GetBytes((hasMark ? "\uFEFF" : "") + "id\r\nZoë");
        using Collector read = new(new() { KeyField = "id" });

        await ImportCommand.ReadAsync(new MemoryStream(file), read, isCsv: true, Encoding.GetEncoding(given), default);

        Assert.Equal("Zoë", Assert.Single(read.Rows).Key);
        Assert.Equal(["id", "Zoë"], LogText.Lines(file, Encoding.GetEncoding(given)).Select(Encoding.UTF8.GetString));
    }

    [Theory]
    [InlineData("610A0A5A6FEB", 3)] // Latin-1.
    [InlineData("EFBBBF610AC3", 2)] // Cut off.
    [InlineData("FFFE61000A0000D86100", 2)] // Half a surrogate pair.
    [InlineData("61000A00", 1)] // UTF-16 without its mark.
    public void A_batch_of_log_records_with_invalid_bytes_is_refused_with_the_line(string hex, long line)
    {
        var error = Assert.Throws<ImportFormatException>(() => LogText.Lines(Convert.FromHexString(hex)));

        Assert.Equal(line, error.Line);
        Assert.Equal("\uFFFD"u8.ToArray(), Assert.Single(LogText.Lines("\uFFFD"u8.ToArray())));
    }

    [Theory]
    [InlineData("id,a\n1,x\n2,\"", true)]
    [InlineData("{\"key\":1,\"value\":1}\n\n{\"key\":\"", false)]
    public async Task An_endless_record_is_refused(string start, bool isCsv)
    {
        byte[] file = new byte[3 * JsonInput.MaxRecordBytes];
        Array.Fill(file, (byte)'x');
        Encoding.UTF8.GetBytes(start, file);

        var error = await Assert.ThrowsAsync<ImportFormatException>(() => ReadAsync(file, isCsv));

        Assert.Matches($"^Line 3: .* {(isCsv ? 8 : 16)} MiB", error.Message);
    }

    [Theory]
    [InlineData("Exported;2026-01-31\n\nid;name\n1;Ada")]
    [InlineData("Exported;2026-01-31\r\n;\r\nid;name\r\n1;Ada")]
    [InlineData("Customers\n\nname\nAda")]
    public void Without_named_columns_a_row_that_stands_apart_is_ambiguous(string text)
    {
        byte[] file = Encoding.UTF8.GetBytes(text);

        var error = Assert.Throws<ImportFormatException>(() => CsvHeader.Find(file, [], default));

        Assert.Matches("^Line 1: .* or line 3.*--header-line", error.Message);
        Assert.Equal(1, CsvHeader.Find(file, [], new(HeaderLine: 1)).Line);
        Assert.Equal(3, CsvHeader.Find(file, [], new(HeaderLine: 3)).Line);
    }

    [Theory]
    [InlineData("Customers\n\nid;name\n1;Ada", 3)]
    [InlineData("id;\"first\nname\"\n1;Ada", 1)]
    public void Without_named_columns_a_clear_header_is_found(string text, long line) =>
        Assert.Equal(line, CsvHeader.Find(Encoding.UTF8.GetBytes(text), [], default).Line);

    [Theory]
    [InlineData("2023,2024\n5,6")]
    [InlineData("2026-01-31;2026-02-28\n5;6")]
    public void A_first_row_that_looks_like_data_is_a_header_only_on_request(string text)
    {
        byte[] file = Encoding.UTF8.GetBytes(text);

        var error = Assert.Throws<ImportFormatException>(() => CsvHeader.Find(file, [], default));

        Assert.Contains("--no-header", error.Message);
        Assert.Equal(1, CsvHeader.Find(file, [], new(HeaderLine: 1)).Line);
    }

    [Theory]
    [InlineData("#id,name\n1,Ada", 1, "--no-header")]
    [InlineData("# name,city\nAda,London", 1, "--header-line 2")]
    [InlineData("Exported,today,\nid,name,city\n1,Ada,London", 2, "--header-line 2")]
    [InlineData(",Report\n\nid,name\n1,Ada", 1, "on line 3")]
    [InlineData("name,label\ncity,City\nname,Label", 2, "is kept")]
    public async Task A_doubtful_header_gives_a_warning(string text, int rows, string warning)
    {
        List<string> warnings = [];
        using Collector read = new(new()) { Warn = warnings.Add };

        await ImportCommand.ReadAsync(new MemoryStream(Encoding.UTF8.GetBytes(text)), read, isCsv: true, null, default);

        Assert.Equal(rows, read.Rows.Count);
        Assert.Contains(warning, string.Concat(warnings));
    }

    [Fact]
    public async Task No_cell_is_lost_whatever_the_columns_are_called()
    {
        string[] names = ["", "", "a", "A", "a_2", "column1", "column2"];
        for (int seed = 0; seed < 500; seed++)
        {
            Random random = new(seed);
            (int width, bool hasHeader, bool isPlain) = (random.Next(2, 7), seed % 2 == 0, seed % 3 == 0);
            string[] pieces = isPlain ? [.. Pieces.Except(["\t", "\n"])] : Pieces;
            string[][] rows =
            [
                .. Enumerable.Range(0, 3).Select(_ => Enumerable.Range(0, width)
                    .Select(_ => string.Concat(random.GetItems(pieces, 3)) + "z").ToArray()),
            ];
            rows[0][1] = "\"quoted\" start";
            string header = hasHeader ? string.Join('\t', random.GetItems(names, width - 1)) + "\tid\n" : "";
            string text = string.Concat(rows.Select(row => header
                + string.Join('\t', row.Select(cell => isPlain ? cell : $"\"{cell.Replace("\"", "\"\"")}\"")) + "\n"));
            using Collector read = new(new() { KeyField = hasHeader ? "id" : $"column{width}" });

            await ImportCommand.ReadAsync(
                new MemoryStream(Encode(text, random)), read, isCsv: true, null,
                new('\t', NoHeader: !hasHeader, NoQuotes: isPlain && !hasHeader));

            Assert.Equal(rows.Select(row => row[^1]), read.Rows.Select(row => row.Key));
            Assert.Equal(
                rows,
                read.Rows.Select(row => JsonNode.Parse(row.Value)!.AsObject().Select(f => $"{f.Value}").ToArray()));
        }
    }

    [Fact]
    public async Task Wrapped_arrays_maps_and_typed_keys_are_read_at_any_buffer_size_and_never_in_part()
    {
        for (int seed = 0; seed < 600; seed++)
        {
            Random random = new(seed);
            Dictionary<string, string> pairs = Enumerable.Range(0, random.Next(1, 5)).ToDictionary(
                i => Cell(random) + i, _ => Pick(random, "12", "true", "[1,[]]", """{"key":[{}]}"""));
            bool isMap = seed % 2 == 0;
            JsonObject map = new(pairs.Select(pair => KeyValuePair.Create(pair.Key, JsonNode.Parse(pair.Value))));
            JsonObject root = isMap ? map : new()
            {
                ["meta"] = JsonNode.Parse("""{"a":{"b":[{}]}}"""),
                ["items"] = new JsonArray([.. pairs.Select(pair => new JsonObject
                {
                    ["_id"] = new JsonObject { [Pick(random, "$oid", "$numberLong")] = pair.Key },
                    ["v"] = JsonNode.Parse(pair.Value),
                })]),
                ["pages"] = new JsonArray(1, 2),
            };
            byte[] file = Encoding.UTF8.GetBytes(random.Next(2) == 0 ? root.ToJsonString() : root.ToString());
            using Collector read = new(isMap ? new() : new() { KeyField = "_id", ValueField = "v" });

            await JsonInput.ReadAsync(new MemoryStream(file), read, random.Next(1, 60));

            Assert.Equal(pairs, read.Rows.ToDictionary(row => row.Key, row => row.Value));
            await Assert.ThrowsAsync<ImportFormatException>(
                () => JsonInput.ReadAsync(new MemoryStream(file[..random.Next(file.Length)]), read, 64));
            file[random.Next(file.Length)] = (byte)random.Next(256);
            Exception? error = await Record.ExceptionAsync(() => JsonInput.ReadAsync(new MemoryStream(file), read, 64));
            Assert.True(error is null or ImportFormatException { Line: > 0 }, $"Seed {seed}: {error}");
        }
    }

    [Theory]
    [InlineData("""{"a":[{"id":1}],"b":[{"id":2}]}""", "id", null, "could be in 'a' or in 'b'")]
    [InlineData("""{"a":[{"id":1}],"b":[{"id":2}]}""", "id", "b", "keys 2.")]
    [InlineData("""{"a":[{"id":1}],"b":[{"id":2}]}""", null, ".", "keys a b.")]
    [InlineData("""{"a":[{"id":1}]}""", "id", "c", "no array 'c'")]
    [InlineData("""{"lines":[{"id":1}],"id":7}""", "id", null, "keys 7.")]
    [InlineData("""{"id":1} {"id":2}""", null, null, "'id' is unknown")]
    [InlineData("""{"key":"a","valeu":"b"}""", null, null, "'valeu' is unknown")]
    public async Task A_wrapper_is_not_guessed(string text, string? key, string? records, string outcome)
    {
        using Collector read = new(new() { KeyField = key, RecordsField = records });

        Exception? error = await Record.ExceptionAsync(
            () => JsonInput.ReadAsync(new MemoryStream(Encoding.UTF8.GetBytes(text)), read));

        Assert.Contains(outcome, error?.Message ?? $"keys {string.Join(' ', read.Rows.Select(row => row.Key))}.");
    }

    private static T Pick<T>(Random random, params T[] choices) => choices[random.Next(choices.Length)];

    private static string Cell(Random random) => string.Concat(random.GetItems(Pieces, random.Next(6)));

    private static byte[] Encode(string text, Random random)
    {
        Encoding encoding = Pick(random, Encodings);
        return [.. encoding.Preamble, .. encoding.GetBytes(text)];
    }

    private static byte[] Save(string[][] rows, Random random)
    {
        char separator = Pick(random, ',', ';', '\t', '|');
        (string end, string padding) = (Pick(random, "\n", "\r\n", "\r"), Pick(random, "", $"{separator}"));
        bool quotesAll = random.Next(2) == 0;
        string text = Pick(random, "", "", $"sep={separator}{end}")
            + Pick(random, "", Line("ID", "", ""), Line("Sales, 2026; final") + end, Line("Exported", "today"))
            + Pick(random, Line("name", "id", "note"), Line("NAME ", "Id ", "Note "))
            + string.Concat(rows.Select(row => Pick(random, "", "", end, " " + end, Line("", "", "")) + Line(row)));
        return Encode(Pick(random, text, text[..^end.Length]), random);

        string Line(params string[] cells) => string.Join(separator, cells.Select(cell =>
            quotesAll || cell.AsSpan().ContainsAny(separator, '"', '\n') ? $"\"{cell.Replace("\"", "\"\"")}\"" : cell))
            + padding + end;
    }

    private static (string Text, List<(long, string, string)> Rows) RandomJson(Random random)
    {
        bool isArray = random.Next(2) == 0;
        JsonSerializerOptions layout = new() { WriteIndented = random.Next(2) == 0 };
        List<(long, string, string)> rows = [];
        string text = isArray ? "[" : "";
        for (int left = random.Next(1, 6); left > 0; left--)
        {
            (string key, string cell) = (Cell(random), Cell(random));
            string? json = Pick(random, null, null, "1.50", "true", """{"a":[12345678901234567890,{}]}""");
            text += Pick(random, "", "\n", "\r\n \r\n", "\n// note\n");
            rows.Add((text.Count(c => c == '\n') + 1, key, json ?? cell));
            JsonObject record = new()
            {
                ["node"] = new JsonArray(1, 2),
                [Pick(random, "key", "Key")] = key,
                ["value"] = json is null ? cell : JsonNode.Parse(json),
            };
            text += record.ToJsonString(layout) + (!isArray ? "" : left > 1 ? "," : Pick(random, "]", ",\n]\n"));
        }

        return (text, rows);
    }

    private static async Task<Collector> ReadAsync(byte[] file, bool isCsv, CsvSettings settings = default)
    {
        Collector read = new(new() { KeyField = isCsv ? "id" : null });
        await ImportCommand.ReadAsync(new MemoryStream(file), read, isCsv, null, settings);
        return read;
    }

    private sealed class Collector(ImportOptions options) : Import(options, 1)
    {
        public List<(long Line, string Key, string Value)> Rows { get; } = [];

        public override void Add(
            long line, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, Expiry expiry = default,
            Dictionary<string, string>? headers = null) =>
            Rows.Add((line, Encoding.UTF8.GetString(key), Encoding.UTF8.GetString(value)));

        protected override Task CheckAsync(CancellationToken cancellationToken) => throw new NotSupportedException();

        protected override Task WriteAsync(CancellationToken cancellationToken) => throw new NotSupportedException();
    }
}
