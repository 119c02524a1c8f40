"""The doctor tells of a member of the last release, and of a flag that holds the cluster at that release's level."""
from advice import curing, doctor_of
from launcher import LAST_RELEASE_LEVEL, PROGRAMS, Member, check, cluster, concord, start_all, urls
from operated import CALM
from packages import released


def install() -> None:
    released()


def main() -> None:
    cap = ["--feature-level-max", str(LAST_RELEASE_LEVEL)]
    old = Member("old", flags=CALM, programs=released())
    members = cluster([Member("x", flags=CALM), Member("y", flags=CALM), old])
    start_all(members)
    for leader in ("old", "x"):
        concord("--endpoints", urls(members), "leader", "move", leader)
        for member in members:
            member.ready()
        said = concord("--endpoints", urls(members), "doctor", "--ignore", "mixed_versions")
        check("[not_examined]" not in said, said)
    check(not old.events("peer_sent_malformed_frame"), "the older member got a message that it does not know")
    print("the doctor examines a member of the last release")
    doctor = doctor_of(members)
    with curing(doctor, "mixed_versions", "Finish the upgrade"):
        concord("--endpoints", urls(members), "doctor", "--stop", "old")
        old.stop()
        old.programs = PROGRAMS
        old.start(*cap)

    if old.highest_level == LAST_RELEASE_LEVEL:
        print("this build has no level above that of the last release, so no flag can hold the cluster back")
        return
    with curing(doctor, "level_held", "restart old without"):
        old.stop()
        old.start()
