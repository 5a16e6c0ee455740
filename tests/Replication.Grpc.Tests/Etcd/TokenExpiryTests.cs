using Replication.Etcd.Authentication;

namespace Replication.Grpc.Tests.Etcd;

public sealed class TokenExpiryTests
{
    private static readonly PasswordEntry Alice = PasswordEntry.Create("alice", "secret", 1);

    private readonly Clock _clock = new();
    private bool _isUpgraded = true;

    [Fact]
    public void By_default_each_use_extends_a_token_on_that_node()
    {
        (TokenExpiry used, TokenExpiry other) = (Node(), Node());
        LoginToken token = Login(used);

        Assert.True(UseAfter(4, used, token) && UseAfter(4, used, token));
        Assert.False(other.TryUse(token));
        Assert.False(UseAfter(6, used, token));
        Assert.False(used.TryUse(token));
    }

    [Fact]
    public void Use_does_not_extend_a_configured_lifetime()
    {
        TokenExpiry node = Node(TimeSpan.FromMinutes(7));
        LoginToken token = Login(node);

        Assert.True(UseAfter(6, node, token));
        Assert.False(UseAfter(2, node, token));
    }

    [Fact]
    public void A_token_without_an_expiry_outlasts_the_upgrade_only_while_it_is_used()
    {
        _isUpgraded = false;
        (TokenExpiry issuer, TokenExpiry used, TokenExpiry idle) = (Node(), Node(), Node());
        LoginToken token = new(Alice, null);
        Assert.True(UseAfter(600, idle, token) && UseAfter(600, used, token));
        Assert.Equal(token, Login(issuer));

        _isUpgraded = true;

        Assert.False(idle.TryUse(token));
        Assert.True(UseAfter(1, issuer, token) && UseAfter(3, used, token) && UseAfter(4, used, token));
        Assert.False(UseAfter(6, used, token));
    }

    [Fact]
    public void A_node_extends_a_bounded_number_of_tokens_at_a_time()
    {
        TokenExpiry node = Node();
        for (int round = 0; round < 2; round++)
        {
            LoginToken[] tokens = [.. Enumerable.Range(0, TokenExpiry.MaxExtended + 1).Select(_ => Login(node))];
            _clock.Now += TimeSpan.FromMinutes(4);
            Assert.Equal(tokens.Length, tokens.Count(node.TryUse));
            _clock.Now += TimeSpan.FromMinutes(4);
            Assert.Equal(TokenExpiry.MaxExtended, tokens.Count(node.TryUse));
            _clock.Now += TimeSpan.FromMinutes(6);
            node.ForgetExpired();
        }
    }

    private TokenExpiry Node(TimeSpan? lifetime = null) => new(_clock, lifetime, () => _isUpgraded);

    private LoginToken Login(TokenExpiry node)
    {
        _clock.Now += TimeSpan.FromTicks(1);
        return new(Alice, node.OfNewToken(Alice));
    }

    private bool UseAfter(int minutes, TokenExpiry node, LoginToken token)
    {
        _clock.Now += TimeSpan.FromMinutes(minutes);
        node.ForgetExpired();
        return node.TryUse(token);
    }

    private sealed class Clock : TimeProvider
    {
        public DateTimeOffset Now { get; set; } = DateTimeOffset.UnixEpoch;

        public override DateTimeOffset GetUtcNow() => Now;
    }
}
