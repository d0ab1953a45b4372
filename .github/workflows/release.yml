name: Release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  build:
    uses: ./.github/workflows/command.yml
    with:
      command: .ci/install-tools /opt/tools && npm ci && npm run release -- --tag "$GITHUB_REF_NAME"
      result: release

  # This job may write, so it runs no code of the project.
  publish:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: result
      - run: sha256sum -c SHA256SUMS
      - name: Attach the files to a release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: gh release create "$GITHUB_REF_NAME" --verify-tag --notes 'CHANGELOG.md lists the changes.' ./*
