apiRules:
  # The compiler generates these for every record, without documentation.
  - exclude:
      uidRegex: \.(Equals|GetHashCode|op_Equality|op_Inequality|Deconstruct|EqualityContract|PrintMembers)(\(|$)
      type: Member
