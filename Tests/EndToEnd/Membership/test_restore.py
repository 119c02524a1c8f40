"""Nothing that has ended comes back by a restore: no token, right or scheduled run."""
import time
from pathlib import Path

from launcher import Member, check, equal, run, start_all, typed, until
from test_takeover import kill, old_cluster, restore_words, restored, secret, stop_for_good

# An upgrade leaves this on each member until it is confirmed.
CAPPED = ["--feature-level-max", "6"]


def an_expired_token_returns_neither_by_a_restore_nor_by_an_outage() -> None:
    old = old_cluster()
    headers = {}
    for name, ttl in [("brief", "6s"), ("lasting", "1h")]:
        old[0].concord("token", "create", name, "--role", "admin", "--ttl", ttl, "--out", f"{name}.token")
        headers[name] = {"Authorization": "Bearer " + Path(f"{name}.token").read_text().strip()}

    def statuses(member: Member) -> list[int]:
        return [member.ask("GET", "/v1/kv/site", headers=header).status for header in headers.values()]

    # The leader dates an expiry when the next report of a clock comes.
    time.sleep(1.5)
    old[0].concord("snapshot", "save", "later")
    kill(old)
    time.sleep(10)
    equal(statuses(restored("d", "--drill", source="later").start()), [401, 200], "the tokens after a restore")
    start_all(old)
    until(lambda: statuses(old[0]) == [401, 200], "the token ends after the outage", 3)


def a_scheduled_run_since_the_backup_is_repeated_only_by_a_retry() -> None:
    old = [Member("a", flags=secret("first") + CAPPED).with_certificate().start().require_tokens()]
    old[0].concord("snapshot", "save", "backup")
    # The period began about an hour ago, and the occurrence a minute ago.
    then = time.gmtime(time.time() - 60)
    lines = [["/period", "--once-per", "1d", "--offset", f"{(int(time.time()) - 3600) % 86400}s"],
             ["/calendar", "--cron", f"{then.tm_min} {then.tm_hour} * * *"]]

    def calls(members: list[Member], *flags: str) -> list[int]:
        return [typed(members, "lock", *line, *flags, "--", "true").returncode for line in lines]

    equal(calls(old), [0, 0], "the first calls")
    kill(old)
    new = [restored("d")]
    new[0].flags += CAPPED
    new[0].start()
    equal(calls(new), [124, 124], "the same calls after the takeover")
    equal(typed(new, "doctor").stdout.count("[schedule_failed]"), 2, "the lost runs that the doctor reports")
    equal(calls(new, "--retry") + calls(new, "--retry"), [0, 0, 124, 124], "the retries")
    for name, error in [("e", "+2d"), ("f", "-2d")]:
        kill(new)
        new = [Member(name, flags=secret("first")).with_certificate()]
        new[0].token = old[0].token
        run("faketime", "-f", error, *restore_words(new[0], "--take-over", "--lease-wait", "0s"))
        equal(calls([new[0].start()]), [124, 124], f"the calls after a restore by a clock that is off by {error}")


def a_restore_keeps_the_revocations_in_the_old_data() -> None:
    old = old_cluster()
    names = ["kept", "slowed", "revoked", "rotated", "narrowed"]
    old[0].concord("role", "set", "idle", "--allow", "kv:read:/other/")
    for name in names:
        old[0].concord("token", "create", name, "--role", "admin", "--out", f"{name}.token")
    old[0].concord("snapshot", "save", "later")
    old[0].concord("token", "revoke", "revoked")
    old[0].concord("token", "update", "slowed", "--rate", "50")
    old[0].concord("token", "rotate", "rotated", "--overlap", "0s", "--out", "new.token")
    old[0].concord("token", "update", "narrowed", "--role", "idle")
    old[0].concord("token", "create", "planted", "--role", "admin", "--out", "planted.token")
    kill(old)
    new = Member("d", flags=secret("first")).with_certificate()
    report = run(*restore_words(new, "--drill", "--old-data", "a", source="later"))
    check("since the backup: narrowed revoked rotated slowed\n" in report, report)
    check("as in the backup: admin kept\n" in report, report)
    new.token = old[0].token
    new.start()
    secrets = [Path(f"{name}.token").read_text().strip() for name in [*names, "new", "planted"]]
    statuses = [new.ask("GET", "/v1/kv/site", headers={"Authorization": f"Bearer {one}"}).status for one in secrets]
    equal(statuses, [200, 200, 401, 401, 403, 401, 401], "what the tokens get")
    new.stop()
    check("is of the cluster" in run(*restore_words(Member("e"), "--drill", "--old-data", "d"), code=78), "other data")


def a_restore_keeps_the_expiries_rights_and_leases_in_the_old_data() -> None:
    old = old_cluster()
    old[0].concord("role", "set", "anonymous", "--allow", "kv:read:/")
    old[0].concord("role", "set", "wide", "--allow", "kv:write:/")
    names = {"ending": "admin", "overlapping": "admin", "narrowed": "wide"}
    for name, role in names.items():
        old[0].concord("token", "create", name, "--role", role, "--out", f"{name}.token")
    old[0].concord("snapshot", "save", "later")
    old[0].concord("role", "delete", "anonymous")
    old[0].concord("role", "set", "wide", "--allow", "kv:read:/other/,locks:write:/")
    old[0].call("POST", "/v1/leases", {"ttl": "20s"})
    old[0].concord("token", "update", "ending", "--ttl", "5s")
    old[0].concord("token", "rotate", "overlapping", "--overlap", "5s", "--out", "new.token")
    time.sleep(1.5)
    kill(old)
    new = Member("d", flags=secret("first")).with_certificate()
    began = time.monotonic()
    report = run(*restore_words(new, "--take-over", "--old-data", "a", source="later"))
    check(time.monotonic() - began >= 20, "the lease in the old data may still last")
    check("role:anonymous role:wide" in report, report)
    new.token = old[0].token
    new.start().token = None
    tokens = [Path(f"{name}.token").read_text().strip() for name in names]
    headers = [{"Authorization": f"Bearer {one}"} for one in tokens] + [{}]
    equal([new.ask("GET", "/v1/kv/site", headers=one).status for one in headers], [401, 401, 403, 401], "the statuses")
    equal(new.ask("GET", "/v1/kv/other/key", headers=headers[2]).status, 404, "what the narrowed role still reads")


def a_second_restore_of_a_backup_keeps_what_the_first_has_revoked_and_stops_it() -> None:
    old = old_cluster()
    old[0].concord("token", "create", "leaked", "--role", "admin", "--out", "leaked.token")
    old[0].concord("snapshot", "save", "later")
    kill(old)
    first = restored("d", source="later").start()
    first.concord("token", "revoke", "leaked")
    first.stop()
    second = Member("e", flags=secret("first")).with_certificate()
    second.token = first.token
    words = restore_words(second, "--take-over", "--lease-wait", "0s", "--old-data", "d", source="later")
    check(": leaked. Give '--old-tokens revoke'" in run(*words, code=78), "a restore guesses who was revoked")
    drill = run(*restore_words(Member("f"), "--drill", "--old-data", "d", "--old-tokens", "revive", source="later"))
    check("as in the backup: admin leaked\n" in drill, drill)
    run(*words, "--old-tokens", "revoke")
    header = {"Authorization": "Bearer " + Path("leaked.token").read_text().strip()}
    equal(second.start().ask("GET", "/v1/kv/site", headers=header).status, 401, "what the revoked token gets")
    stop_for_good([first.launch()], 10)


CASES = [
    an_expired_token_returns_neither_by_a_restore_nor_by_an_outage,
    a_scheduled_run_since_the_backup_is_repeated_only_by_a_retry,
    a_restore_keeps_the_revocations_in_the_old_data,
    a_restore_keeps_the_expiries_rights_and_leases_in_the_old_data,
    a_second_restore_of_a_backup_keeps_what_the_first_has_revoked_and_stops_it,
]
