# Runs one command of the project with all that it requires. The other workflows call this one.
name: Command

on:
  workflow_call:
    inputs:
      command:
        description: A fixed command line for bash. Pass values from events in environment variables.
        type: string
        required: true
      result:
        description: A file or folder to keep as the artifact "result", also after a failure.
        type: string

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    container:
      # Debian 12, which has the pinned clang, with rustup
      image: rust:1-bookworm
      # the suites create namespaces, mounts and loop devices
      options: --privileged --init --volume /dev:/dev
    steps:
      - uses: actions/checkout@v6
        with:
          # the upgrade tests build earlier releases
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 20
      - uses: actions/setup-go@v6
        with:
          go-version: '1.26'
          cache: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Install the other tools
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends openjdk-17-jdk-headless maven python3-venv
          npm install --global npm@11
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
          echo /opt/tools/bin >> "$GITHUB_PATH"
      - name: Run the command
        env:
          COMMAND: ${{ inputs.command }}
        run: bash -c "$COMMAND"
      - if: ${{ !cancelled() && inputs.result }}
        uses: actions/upload-artifact@v6
        with:
          name: result
          path: ${{ inputs.result }}
          include-hidden-files: true
          retention-days: 7
