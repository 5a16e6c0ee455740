using System.Text;
using Replication.Encryption;
using Replication.Hosting;

namespace Replication.Tests.Encrypting;

public sealed class KeyFileTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("replication-keys-").FullName;

    private string FilePath => Path.Combine(_folder, "master.key");

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Theory]
    [InlineData("utf-8")]
    [InlineData("utf-16")]
    public async Task A_file_keeps_its_keys_through_an_editor_a_rotation_and_a_second_creation(string encoding)
    {
        KeyFile keys = KeyFile.Create(FilePath);
        WrappedKey wrapped = await keys.WrapAsync(Marker.Value(32));
        File.WriteAllText(
            FilePath, File.ReadAllText(FilePath).ReplaceLineEndings(" \r\n").Trim(), Encoding.GetEncoding(encoding));

        string added = keys.AddKey();

        Assert.Throws<EncryptionKeyException>(() => KeyFile.Create(FilePath));
        Assert.Equal([wrapped.KeyId, added], keys.KeyIds);
        Assert.Equal(added, (await keys.WrapAsync(Marker.Value(32))).KeyId);
        Assert.Equal(Marker.Value(32), await keys.UnwrapAsync(wrapped));
        await Assert.ThrowsAsync<EncryptionKeyException>(
            async () => await keys.UnwrapAsync(wrapped with { KeyId = added }));
        Assert.True(OperatingSystem.IsWindows()
            || File.GetUnixFileMode(FilePath) == (UnixFileMode.UserRead | UnixFileMode.UserWrite));
    }

    [Fact]
    public void A_missing_empty_or_foreign_file_is_refused_and_not_changed()
    {
        Assert.Throws<EncryptionKeyException>(() => new KeyFile(FilePath).AddKey());
        Assert.Throws<EncryptionKeyException>(() => new KeyFile(_folder).CurrentKeyId);
        foreach (string text in (string[])["", "# nothing", "my passphrase"])
        {
            File.WriteAllText(FilePath, text);
            Assert.Throws<EncryptionKeyException>(() => new KeyFile(FilePath).AddKey());
            Assert.Equal(text, File.ReadAllText(FilePath));
        }
    }

    [Fact]
    public void A_key_that_lost_or_gained_characters_is_refused_without_being_quoted()
    {
        Random random = new(1);
        for (int i = 0; i < 200; i++)
        {
            byte[] secret = new byte[32];
            random.NextBytes(secret);
            string word = i % 2 == 0 ? Convert.ToBase64String(secret) : Convert.ToHexString(secret);
            int at = random.Next(1, word.Length);
            string[] broken = [word[..at], word.Remove(at, 1), word.Insert(at, $"{(char)random.Next('$', 127)}")];

            Assert.Equal(new MasterKey(secret).Id, Assert.Single(MasterKey.Parse($"\t{word}# note", "f")).Id);
            Exception error = Assert.Throws<EncryptionKeyException>(
                () => MasterKey.Parse($"{word}\n{broken[i % 3]}", "f"));
            Assert.StartsWith("Line 2", error.Message, StringComparison.Ordinal);
            Assert.DoesNotContain(word[..6], error.Message, StringComparison.Ordinal);
        }
    }
}
