namespace Replication.Grpc.Remote;

/// <summary>What a policy must allow before a method's handler runs. Rights apply to the request's whole group, or to
/// all groups if the method has none.</summary>
internal enum AccessRule
{
    /// <summary>Any right. The handler checks keys, ranges and leases.</summary>
    Visible,

    /// <summary>Any right in the group, or in any group if the request names none.</summary>
    Status,
    Read,
    Write,
    ReadWrite,
    Admin,
    WriteAdmin,
    ReadWriteAdmin,

    /// <summary>The certificate of a current member, or <see cref="Status"/>.</summary>
    MemberOrStatus,

    /// <summary>The certificate of a node of this cluster, or <see cref="Admin"/>.</summary>
    NodeOrAdmin,

    /// <summary><see cref="WriteAdmin"/>, or <see cref="Write"/> for a trim that removes nothing.</summary>
    Trim,

    /// <summary>Read and admin, in a region that may hold the data.</summary>
    Export,

    /// <summary>The rights that the enclosed link message needs.</summary>
    LinkMessage,

    /// <summary>As <see cref="LinkMessage"/>, for a stream.</summary>
    LinkStream,

    /// <summary>The rights that the method's <see cref="LinkAction"/> needs.</summary>
    LinkOperator,
}
