name: Nightly

on:
  schedule:
    - cron: '17 1 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  full:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container:
      image: debian:12
      # Tests create network namespaces and mounts, and keep their data in memory.
      options: --privileged --init --tmpfs /dev/shm:exec,size=8g
    env:
      XDG_CACHE_HOME: /cache
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0  # The linters compare with the releases.
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - uses: actions/cache/restore@v4
        with:
          path: /cache
          key: nightly-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: nightly-
      - name: New seeds, also for unchanged code
        run: ./dev ci fresh-seeds
        timeout-minutes: 60
      - name: Everything that is due
        if: ${{ !cancelled() }}
        run: ./dev ci --full
        timeout-minutes: 280
      - name: Keep the passes, so that the next run continues
        if: always()
        uses: actions/cache/save@v4
        with:
          path: /cache
          key: nightly-${{ github.run_id }}-${{ github.run_attempt }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs
          path: |
            build/jobs
            build/*/reports
            build/fuzz/crashes
            tests/sim/seeds.txt
