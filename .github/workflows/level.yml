# One run of ./verify, for the jobs of verify.yml.
name: level

on:
  workflow_call:
    inputs:
      java:
        type: string
        default: "17"
      arguments:
        type: string
        default: ""

jobs:
  verify:
    runs-on: ubuntu-latest
    timeout-minutes: 240
    # As root on Debian, ./verify installs the servers. The tests of signals need an init that reaps orphans.
    container:
      image: debian:12
      options: --init
    env:
      LANG: C.UTF-8
    steps:
      # Without git, the checkout has no history, from which the tests build the releases.
      - run: |
          apt-get update
          apt-get install -y --no-install-recommends git ca-certificates
          git config --system safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: ${{ inputs.java }}
          cache: maven
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: ./verify $ARGUMENTS
        env:
          ARGUMENTS: ${{ inputs.arguments }}
