# Publishes the signed image for amd64 and arm64 and the Helm chart to this repository's container registry, and
# attaches the Debian packages and the chart to a release.
name: Release

on:
  push:
    tags: ["v*"]

permissions: {}

jobs:
  test:
    permissions:
      contents: read
    uses: ./.github/workflows/test.yaml

  # Each architecture builds on its own machine: RocksDB would take hours under emulation.
  build:
    needs: test
    strategy:
      matrix:
        include:
          - {architecture: amd64, runner: ubuntu-24.04}
          - {architecture: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 180
    permissions:
      contents: read
    env:
      ARCHITECTURE: ${{ matrix.architecture }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false

      - name: Compare the tag with the versions in the source
        run: |
          version=${GITHUB_REF_NAME#v}
          grep -Fx "version = \"$version\"" Cargo.toml
          grep -Fx "version: $version" charts/postino/Chart.yaml
          grep -Fx "appVersion: \"$version\"" charts/postino/Chart.yaml
          echo "VERSION=$version" >>"$GITHUB_ENV"

      - name: Build the image and the Debian package
        run: |
          docker build -f deploy/Dockerfile --build-arg BUILD=optimise.sh --tag "postino:$ARCHITECTURE" \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
            --label "org.opencontainers.image.revision=$GITHUB_SHA" .
          docker build -f deploy/Dockerfile --build-arg BUILD=optimise.sh --target package --output dist .
          docker save --output "image-$ARCHITECTURE.tar" "postino:$ARCHITECTURE"

      - name: Check that both run
        run: |
          test "$(docker image inspect --format '{{.Architecture}}' "postino:$ARCHITECTURE")" = "$ARCHITECTURE"
          test "$(docker run --rm "postino:$ARCHITECTURE" --version)" = "postino $VERSION"
          sudo apt-get install -y ./dist/postino_*_"$ARCHITECTURE".deb
          test "$(postino --version)" = "postino $VERSION"

      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.architecture }}
          path: |
            image-*.tar
            dist/*.deb
          if-no-files-found: error
          retention-days: 7

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
      # For the keyless signature.
      id-token: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false

      - uses: actions/download-artifact@v8
        with:
          merge-multiple: true

      - uses: sigstore/cosign-installer@v3

      - name: Log in to the registry
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          {
            echo "VERSION=${GITHUB_REF_NAME#v}"
            echo "IMAGE=ghcr.io/${GITHUB_REPOSITORY,,}"
            echo "CHARTS=oci://ghcr.io/${GITHUB_REPOSITORY_OWNER,,}/charts"
          } >>"$GITHUB_ENV"

      - name: Package the chart with the published image and runbooks as its defaults
        run: |
          sed -i "s|^  repository: localhost/postino$|  repository: $IMAGE|" charts/postino/values.yaml
          grep -Fx "  repository: $IMAGE" charts/postino/values.yaml
          runbooks=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/deploy/runbooks
          sed -i "s|^  runbooks: deploy/runbooks$|  runbooks: $runbooks|" charts/postino/values.yaml
          grep -Fx "  runbooks: $runbooks" charts/postino/values.yaml
          helm package charts/postino --destination dist

      - name: Push the image
        run: |
          images=()
          for architecture in amd64 arm64; do
            docker load --input "image-$architecture.tar"
            docker tag "postino:$architecture" "$IMAGE:$VERSION-$architecture"
            docker push "$IMAGE:$VERSION-$architecture"
            images+=("$IMAGE:$VERSION-$architecture")
          done
          docker buildx imagetools create --tag "$IMAGE:$VERSION" "${images[@]}"

      - name: Sign the image, and verify the signature
        run: |
          digest=$(docker buildx imagetools inspect "$IMAGE:$VERSION" --format '{{json .Manifest}}' | jq -er .digest)
          cosign sign --yes --recursive "$IMAGE@$digest"
          cosign verify "$IMAGE:$VERSION" --certificate-identity "$GITHUB_SERVER_URL/$GITHUB_WORKFLOW_REF" \
            --certificate-oidc-issuer https://token.actions.githubusercontent.com

      - name: Push the chart, and create the release
        run: |
          helm push "dist/postino-$VERSION.tgz" "$CHARTS"
          (cd dist && sha256sum -- *.deb *.tgz >SHA256SUMS)
          gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --generate-notes
