namespace ShopService;

internal record Order(string Customer, int? Seat, string? Coupon, int Price, bool Shipped);

/// <summary>The order of a later version.</summary>
internal sealed record NotedOrder(string Customer, int? Seat, string? Coupon, int Price, bool Shipped, string? Note)
    : Order(Customer, Seat, Coupon, Price, Shipped);
