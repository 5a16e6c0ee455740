# yaml-language-server: $schema=access-policy.schema.json
version: 1

principals:
  orders:
    - certificate: orders.example.com
    - {subject: svc-orders, issuer: "https://login.example.com"}
  support:
    - claims: {groups: support}
  operators:
    - certificate: ops.example.com

gateways: [gateway.example.com]

rules:
  - principals: [orders]
    stores: [kv]
    prefixes: [orders/]
    allow: [read, write]
  - principals: [support]
    stores: [kv]
    prefixes: [orders/]
    allow: [read]
    mask: [card.number, email]
    audit: true
  - {principals: [support], stores: [kv], prefixes: [orders/disputed/], deny: [read]}
  - {principals: [operators], stores: ["*"], allow: [admin]}
  - {principals: [operators], stores: [audit], allow: [read]}

residency:
  - {stores: [kv], prefixes: [orders/eu/], placement: [eu], egress: [eu]}

tests:
  - caller: {subject: ana, claims: {groups: [staff, support]}}
    store: kv
    key: orders/1
    allow: [read]
    deny: [write]
    mask: [card.number, email]
  - {caller: {certificate: orders.example.com, region: us}, store: kv, prefix: orders/eu/, deny: [read]}
