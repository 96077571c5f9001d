# The quick checks. .ci/run also runs live clusters and systemd hosts.
name: CI

on: [push, pull_request]

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      # The packages embed this Node.js, so it must be a supported LTS release.
      - uses: actions/setup-node@v6
        with:
          node-version: 24
          check-latest: true
      - run: npm ci
      - run: npm run check
      - run: npm test
      # The bundled libraries are devDependencies, so the audit must include those.
      - run: npm audit
      - name: Build the packages
        if: github.ref_type == 'tag'
        run: |
          sudo apt-get update
          sudo apt-get install -y rpm
          npm run package
      - uses: actions/upload-artifact@v6
        if: github.ref_type == 'tag'
        with:
          name: packages
          path: release/
          if-no-files-found: error
