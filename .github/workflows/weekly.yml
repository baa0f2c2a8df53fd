name: Weekly

on:
  schedule:
    - cron: "43 7 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    uses: ./.github/workflows/tier.yml
    with:
      tier: long
