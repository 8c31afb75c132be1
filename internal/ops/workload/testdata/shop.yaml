duration: 10m
groups:
  - name: orders
    namespace: shop
    bundles: 8
    topics: 20
    rate: 50
    size: 1000
    subscriptions: 3
    changes:
      - at: 5m
        rate: 200
      - at: 8m
        size: 100
  - name: audit
    namespace: shop
    rate: 0.5
    batching: true
