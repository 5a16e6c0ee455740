# Takes the output of "dotnet build" instead of compiling in the SDK image.
services:
  wan:
    build:
      context: bin/${CONFIGURATION:-Release}/net11.0
      dockerfile: Dockerfile
      target: prebuilt
      args:
        DOTNET_ROOT: ${BASE_IMAGE_DOTNET_ROOT:-/usr/share/dotnet}
