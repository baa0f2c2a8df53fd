# The programs that "make release" and "make release-test" use. This file is the only place for their versions.
# It is a conda environment: "make release-tools" installs it.
channels:
  - conda-forge
dependencies:
  - goreleaser=2.11.2
  - syft=1.44.0
  - cosign=3.0.4
  - kubernetes-helm=4.2.0
  - crane=0.21.6
