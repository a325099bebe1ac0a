name: Squall
description: Simulates failures in your system, annotates failed checks, and uploads reports and findings
inputs:
  scenario:
    description: A scenario file, a Compose file, or a directory with one. If empty, the action only installs `squall`.
    default: ""
  command:
    description: "`run` or `sweep`"
    default: run
  options:
    description: "Options of the command, such as `--explore --test 'tests: pytest -x'`. Quotes work as in a shell, but nothing is expanded."
    default: ""
  from:
    description: >
      A Git revision or a directory to test the upgrade from, such as the `base.sha` of a pull request. A revision that the
      checkout lacks is fetched. If empty, no upgrade is tested.
    default: ""
  experiments:
    description: >
      If `true`, the command first runs without `from`, and then tests the upgrade even if that has failed. The reports of the
      upgrade are then in the directory `upgrade` of the artifact. If `from` is empty, this input has no effect.
    default: "false"
  artifact:
    description: Name of the artifact that contains the reports. The findings of a sweep are in `NAME-findings`.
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
    - name: Run Squall
      if: inputs.scenario != ''
      shell: bash
      env:
        # Inputs are passed as variables, so that no shell evaluates them.
        COMMAND: ${{ inputs.command }}
        SCENARIO: ${{ inputs.scenario }}
        OPTIONS: ${{ inputs.options }}
        FROM: ${{ inputs.from }}
        WITH_EXPERIMENTS: ${{ inputs.experiments }}
        REPORTS: ${{ runner.temp }}/squall-reports
        FINDINGS: ${{ runner.temp }}/squall-findings
      run: exec python3 -I "$GITHUB_ACTION_PATH/.ci/action.py"
    - uses: actions/upload-artifact@v4
      # Upload the reports of failed runs too.
      if: always() && inputs.scenario != ''
      with:
        name: ${{ inputs.artifact }}
        path: ${{ runner.temp }}/squall-reports
    - uses: actions/upload-artifact@v4
      if: always() && inputs.scenario != ''
      with:
        name: ${{ inputs.artifact }}-findings
        path: ${{ runner.temp }}/squall-findings
        if-no-files-found: ignore
        include-hidden-files: true
