version: 2
updates:
  - package-ecosystem: npm
    directory: /
    schedule:
      interval: weekly
    groups:
      development:
        dependency-type: development
        update-types: [minor, patch]
    ignore:
      # Later versions encode some values differently, and a logged command must write the same bytes in every release.
      - dependency-name: msgpackr
      # Its major version follows the oldest Node.js that flotilla supports.
      - dependency-name: "@types/node"
        update-types: ["version-update:semver-major"]

  - package-ecosystem: npm
    directory: /scripts/api
    schedule:
      interval: monthly
    ignore:
      # TypeDoc needs the JavaScript API of TypeScript 6.
      - dependency-name: typescript
        update-types: ["version-update:semver-major"]

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
