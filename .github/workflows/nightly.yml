# Sections of `cargo xtask qualify`, with seeds that no earlier night has run.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      first_seed:
        description: The first seed, to repeat a night. Leave it empty for new seeds.

permissions:
  contents: read

jobs:
  qualify:
    name: ${{ matrix.sections }}
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    container:
      image: rust:1.95-bookworm
      options: --init
    strategy:
      fail-fast: false
      matrix:
        # No benchmarks: times on a shared machine cannot be compared.
        sections:
          - seeds cluster-seeds
          - tiering-seeds security-seeds registry-seeds
          - connect-seeds streams-seeds sql-seeds
          - mirror-seeds backup-seeds recovery-seeds
          - sweeps found-plans double-run
          - kcat queue golden mutations differential
          - lean-client lean-binary lean-simulator outside-crate
          - apple portable
          - kafka-directories kafka-quorum kafka-replication kafka-takeover kafka-drain kafka-migration kafka-tools
          - kafka-suite
          - verdicts avro java-batches streams-golden
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Install the tools
        run: |
          apt-get update
          apt-get install --yes --no-install-recommends default-jdk-headless kcat maven python3-venv
          rustup component add clippy
          rustup target add aarch64-apple-darwin
      - name: Qualify
        shell: bash
        env:
          FIRST_SEED: ${{ inputs.first_seed }}
          SECTIONS: ${{ matrix.sections }}
        run: |
          # No section has more than 10,000 seeds. The seeds below a million are left to the check.
          first_seed=${FIRST_SEED:-$((1000000 + GITHUB_RUN_NUMBER * 10000))}
          read -ra sections <<<"$SECTIONS"

          echo "To repeat: \`cargo xtask qualify --from $first_seed $SECTIONS\`" >>"$GITHUB_STEP_SUMMARY"
          cargo xtask qualify --from "$first_seed" "${sections[@]}"
