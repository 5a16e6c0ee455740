using Replication.Storage.Files.Shell;

namespace Replication.Tests.Storage.Files;

public sealed class SharingRetryTests
{
    private const int SharingViolation = unchecked((int)0x80070020);
    private const int DirectoryNotEmpty = unchecked((int)0x80070091);
    private const int DiskFull = unchecked((int)0x80070070);

    [Fact]
    public void A_change_is_repeated_until_the_file_is_closed()
    {
        Queue<Exception> errors = new([new IOException("Open.", SharingViolation), new UnauthorizedAccessException()]);
        int changes = 0;

        SharingRetry.Run(() => changes += errors.TryDequeue(out Exception? error) ? throw error : 1, retries: 5);

        Assert.Equal(1, changes);
    }

    [Theory]
    [InlineData(SharingViolation, 3)]
    [InlineData(DirectoryNotEmpty, 3)]
    [InlineData(DiskFull, 1)]
    public void Lasting_and_other_errors_are_reported(int code, int expectedAttempts)
    {
        int attempts = 0;

        Assert.Throws<IOException>(() => SharingRetry.Run(Fail, retries: 2));
        Assert.Equal(expectedAttempts, attempts);

        void Fail()
        {
            attempts++;
            throw new IOException("Failed.", code);
        }
    }
}
