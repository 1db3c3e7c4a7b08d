version: 2
updates:
  - package-ecosystem: maven
    directory: /
    schedule:
      interval: weekly
    # The root POM gives the reasons.
    ignore:
      - dependency-name: net.jqwik:*
      - dependency-name: com.google.errorprone:*
        versions: [">=2.43"]
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: weekly
