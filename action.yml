name: Squall
description: Simulates failures in your system and uploads an HTML report of their impact on clients
inputs:
  scenario:
    description: A scenario file, a Compose file, or a directory with one. If empty, the action only installs `squall`.
    default: ""
  options:
    description: Options for `squall run`, such as `--seed 7`
    default: ""
  artifact:
    description: Name of the artifact that contains the HTML and JUnit reports
    default: squall
runs:
  using: composite
  steps:
    - name: Install Squall
      shell: bash
      env:
        # Must be read here: GitHub leaves these contexts empty inside the `run` commands of a composite action.
        REPOSITORY: ${{ github.action_repository }}
        VERSION: ${{ github.action_ref }}
      run: |
        # Real programs run in a user namespace, which Ubuntu's AppArmor policy denies to unconfined programs.
        sysctl=/proc/sys/kernel/apparmor_restrict_unprivileged_userns
        [ ! -e "$sysctl" ] || echo 0 | sudo -n tee "$sysctl" >/dev/null || echo "cannot write to $sysctl"
        "$GITHUB_ACTION_PATH/.ci/install"
    - name: Run the scenario
      if: inputs.scenario != ''
      shell: bash
      env:
        SCENARIO: ${{ inputs.scenario }}
        OPTIONS: ${{ inputs.options }}
        REPORTS: ${{ runner.temp }}/squall-reports
      run: |
        mkdir -p "$REPORTS"
        squall run "$SCENARIO" $OPTIONS --html "$REPORTS/run.html" --junit "$REPORTS/junit.xml" --markdown "$GITHUB_STEP_SUMMARY"
    - uses: actions/upload-artifact@v4
      # Upload the reports of failed runs too.
      if: always() && inputs.scenario != ''
      with:
        name: ${{ inputs.artifact }}
        path: ${{ runner.temp }}/squall-reports
