# A node of a cluster under test: the programs of the harness on a base with a runtime. `jepsen/docker/prepare` makes a
# base from this machine's own runtime, at its path here.
ARG BASE_IMAGE=mcr.microsoft.com/dotnet/aspnet:11.0
FROM ${BASE_IMAGE}

# The paths are those of the machine that drives the cluster: one command line starts a node here and there.
ARG PROGRAMS
COPY . ${PROGRAMS}
