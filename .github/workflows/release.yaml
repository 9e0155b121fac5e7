# Publishes the image and the Helm chart to this repository's container registry, and attaches the Debian
# package and the chart to a release.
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

  publish:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false

      - name: Compare the tag with the versions in the source
        run: |
          version=${GITHUB_REF_NAME#v}
          grep -Fx "version = \"$version\"" Cargo.toml
          grep -Fx "version: $version" charts/postino/Chart.yaml
          grep -Fx "appVersion: \"$version\"" charts/postino/Chart.yaml
          {
            echo "VERSION=$version"
            echo "IMAGE=ghcr.io/${GITHUB_REPOSITORY,,}"
            echo "CHARTS=oci://ghcr.io/${GITHUB_REPOSITORY_OWNER,,}/charts"
          } >>"$GITHUB_ENV"

      - name: Build the image and the Debian package
        run: |
          docker build -f deploy/Dockerfile --tag "$IMAGE:$VERSION" \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
            --label "org.opencontainers.image.revision=$GITHUB_SHA" .
          docker build -f deploy/Dockerfile --target package --output dist .

      - name: Check that both run
        run: |
          test "$(docker run --rm "$IMAGE:$VERSION" --version)" = "postino $VERSION"
          sudo apt-get install -y ./dist/postino_*.deb
          test "$(postino --version)" = "postino $VERSION"

      - name: Package the chart with the published image as its default
        run: |
          sed -i "s|^  repository: localhost/postino$|  repository: $IMAGE|" charts/postino/values.yaml
          grep -Fx "  repository: $IMAGE" charts/postino/values.yaml
          helm package charts/postino --destination dist

      - name: Push the image and the chart
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          docker push "$IMAGE:$VERSION"
          helm push "dist/postino-$VERSION.tgz" "$CHARTS"

      - name: Create the release
        run: |
          (cd dist && sha256sum -- *.deb *.tgz >SHA256SUMS)
          gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --generate-notes
