name: Nightly

on:
  schedule:
    - cron: '17 1 * * *'
  workflow_dispatch:

permissions:
  contents: read

concurrency: nightly

jobs:
  advisories:
    uses: ./.github/workflows/command.yml
    with:
      command: .ci/install-tools /opt/tools long && npm run advisories

  long:
    uses: ./.github/workflows/command.yml
    with:
      command: .ci/run --oldest 240
      result: .ci/passes.json

  # Also after a failure, because other pieces have passed. This job may write, so it runs no code of the project.
  record:
    needs: long
    if: ${{ !cancelled() }}
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v6
      - uses: actions/download-artifact@v7
        with:
          name: result
          path: ${{ runner.temp }}/result
      - name: Commit the passes
        run: |
          cp "$RUNNER_TEMP/result/passes.json" .ci/passes.json
          git add .ci/passes.json
          if git diff --cached --quiet; then exit 0; fi
          git config user.name 'github-actions[bot]'
          git config user.email '41898282+github-actions[bot]@users.noreply.github.com'
          git commit -m 'ci: record the passes of the long tier'
          git pull --rebase
          git push
