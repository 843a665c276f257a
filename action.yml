name: Stormwatch
description: Find code that trusts an etcd watch, lease or lock on a member that is no longer in charge
branding: {icon: wind, color: blue}

inputs:
  version:
    description: >-
      The release to install, such as v1.2.3 or latest. By default it is the release in "uses:", and the latest if that names a branch or a
      commit. A local path in "uses:", such as ./ or ./.github/stormwatch, builds from that copy, so the job needs Go.
  command:
    description: >-
      A command to run, such as run. It uses the stormwatch.yaml in the root of the repository. Without that file, run, try and soak need --exec,
      --file or --manager. Without a command, stormwatch is only installed for the steps that follow.
  args:
    description: The arguments of the command, as in a shell. They may span several lines, with or without backslashes, and have comments.

runs:
  using: composite
  steps:
    - name: Install
      shell: bash
      env:
        VERSION: ${{ inputs.version }}
        USED_AT: ${{ github.action_ref }}
      run: |
        folder=$RUNNER_TEMP/stormwatch
        mkdir -p "$folder"
        echo "$folder" >> "$GITHUB_PATH"
        if [ -z "$VERSION$USED_AT" ]; then
          cd "$GITHUB_ACTION_PATH"
          # The job's workspace and target platform are meant for its own code.
          GOWORK=off GOOS= GOARCH= go build -o "$folder/stormwatch" ./cmd/stormwatch
          exit
        fi

        releases=https://github.com/stormwatch/stormwatch/releases
        if [[ -z $VERSION && $USED_AT =~ ^v[0-9]+\.[0-9]+\.[0-9]+ ]]; then
          VERSION=$USED_AT
        fi
        if [ "${VERSION:-latest}" = latest ]; then
          latest=$(curl -fsSL --retry 3 -o /dev/null -w '%{url_effective}' $releases/latest)
          VERSION=${latest##*/}
        fi
        case "$RUNNER_OS $RUNNER_ARCH" in
          "Linux X64") platform=linux-amd64 ;;
          "Linux ARM64") platform=linux-arm64 ;;
          "macOS X64") platform=darwin-amd64 ;;
          "macOS ARM64") platform=darwin-arm64 ;;
          *) echo "::error title=Stormwatch::no release for $RUNNER_OS on $RUNNER_ARCH: use Linux or macOS, on X64 or ARM64"; exit 1 ;;
        esac
        archive=stormwatch-$VERSION-$platform.tar.gz
        cd "$folder"
        for file in "$archive" SHA256SUMS; do
          curl -fsSL --retry 3 -o "$file" "$releases/download/$VERSION/$file" ||
            { echo "::error title=Stormwatch::cannot download $file of the release $VERSION: see $releases"; exit 1; }
        done
        # macOS has the first, and a slim image only the second.
        if type -P shasum > /dev/null; then check="shasum -a 256"; else check=sha256sum; fi
        grep -F "  $archive" SHA256SUMS | $check -c -
        tar xzf "$archive"

    - name: Run
      if: inputs.command != '' || inputs.args != ''
      shell: bash
      env:
        COMMAND: ${{ inputs.command }}
        ARGS: ${{ inputs.args }}
      run: |
        fail() { echo "::error title=Stormwatch::$1"; exit 2; }
        [ -n "$COMMAND" ] || fail "args needs a command, such as run"

        # Join the lines and drop the comments, except inside quotes and substitutions. The line parses only outside of those.
        line='stormwatch ' rest=$COMMAND$'\n'$ARGS$'\n' comments= after_blank=yes
        parses() { "$BASH" -n <<< "$line" 2> /dev/null; }
        while [ -n "$rest" ]; do
          next=${rest:0:1}
          if [ "$next" = '\' ]; then next=${rest:0:2}; fi
          if [[ $next == '#' && $after_blank ]] && parses; then
            comments+=" ${rest%%$'\n'*}" rest=$'\n'${rest#*$'\n'}
            continue
          fi
          rest=${rest:${#next}}
          if [[ $next == $'\n' ]] && parses; then next=' '; fi
          line+=$next
          case $next in
            [[:space:]]) after_blank=yes ;;
            $'\\\n') ;;
            *) after_blank= ;;
          esac
        done

        parses || fail "command and args are not a valid command line: is a quote left open?"
        client='--(exec|file|manager)'
        if [[ $comments =~ $client && ! $line =~ $client ]]; then
          fail "a comment hides --exec, --file or --manager, so another client would be tested; write 'args: |' to keep line breaks"
        fi

        # Whether a file has a word outside its comments, in any encoding and with any line endings.
        has() { [ -f "$2" ] && LC_ALL=C tr -d '\000' < "$2" | LC_ALL=C tr '\r' '\n' | LC_ALL=C grep -aE "^[^#]*$1" > /dev/null; }
        # Without a program, stormwatch tests a built-in client, and the job would pass whatever the repository's code does.
        tests_what_was_asked() {
          local file=stormwatch.yaml previous= word
          [ -e "$file" ] || [ ! -e stormwatch.yml ] || file=stormwatch.yml
          case $1 in run | try | soak) ;; *) return 0 ;; esac
          for word; do
            if [ "$previous" = --file ]; then word=--file=$word; fi
            case $1:$word in
              *:--exec | *:--exec=* | *:--manager | *:--manager=* | *:--help | *:-h) return 0 ;;
              *:--file=*) file=${word#*=} ;;
              try:- | try:*manager[[:space:]]*) return 0 ;;
              try:*) if has 'manager[[:space:]]' "$word"; then return 0; fi ;;
              soak:*) if [ -f "${word#--out=}/soak.json" ]; then return 0; fi ;;
            esac
            previous=$word
          done
          has exec "$file" || { [ -n "$file" ] && [ "$file" != stormwatch.yaml ] && [ ! -f "$file" ]; } # stormwatch reports a missing file
        }
        stormwatch() {
          tests_what_was_asked "$@" ||
            fail "no program to test: check out a stormwatch.yaml with exec, or pass --exec or --file; --manager selects a built-in client"
          command stormwatch "$@"
        }
        eval "$line"
