# Runs the steps of scripts/test and scripts/release, and prints their results.
readonly failed_status=1 skipped_status=77
allows_skips=true continues=false has_failed=false summary=

# step NAME COMMAND...: a failure ends the script, unless `continues` is set and a test has failed.
step() {
    local name=$1 began=$SECONDS status=0 result=passed
    shift
    echo "[$SECONDS s] $name"
    "$@" </dev/null || status=$?
    if [ $status = $skipped_status ] && $allows_skips; then
        result="SKIPPED, wholly or in part"
    elif [[ $status = "$failed_status" || $status = "$skipped_status" ]] && $continues; then
        result=FAILED has_failed=true
    elif [ $status != 0 ]; then
        echo "$summary[$SECONDS s] FAILED: $name (status $status)"
        exit 1
    fi
    [ $status != $skipped_status ] || $allows_skips || echo "tests were skipped, which this run does not allow"
    summary+=$(printf '%6d s  %s: %s' $((SECONDS - began)) "$name" "$result")$'\n'
}

finish() {
    ! $has_failed || { echo "$summary[$SECONDS s] FAILED: see the steps above"; exit 1; }
    echo "$summary[$SECONDS s] no test failed"
}
