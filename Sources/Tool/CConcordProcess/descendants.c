#define _GNU_SOURCE
#include "internal.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct process {
    pid_t id, parent, group;
    // A bit for each signal that the process ignores, starting at signal 1.
    unsigned long ignored;
    int is_guard;
    int is_target;
};

// All processes, sorted by id.
struct table {
    struct process *list;
    size_t count;
};

static int compare(const void *first, const void *second) {
    return ((const struct process *)first)->id - ((const struct process *)second)->id;
}

static const struct process *find(const struct table *table, pid_t id) {
    struct process key = {.id = id};
    return table->count ? bsearch(&key, table->list, table->count, sizeof key, compare) : NULL;
}

// Reads fields 2, 4, 5 and 33 of /proc/ID/stat; see proc(5).
static int read_process(pid_t id, struct process *process) {
    char text[1024];
    snprintf(text, sizeof text, "/proc/%d/stat", id);
    int file = open(text, O_RDONLY | O_CLOEXEC);
    if (file < 0) return 0;
    ssize_t count = read(file, text, sizeof text - 1);
    close(file);
    if (count <= 0) return 0;
    text[count] = 0;
    // The name may contain any character, so the fields begin after the last parenthesis.
    char *name = strchr(text, '('), *field = strrchr(text, ')');
    if (!name || !field) return 0;
    *field = 0;
    *process = (struct process){.id = id, .is_guard = strcmp(name + 1, GUARD_NAME) == 0};
    for (int number = 3; number <= 33 && (field = strchr(field + 1, ' ')); number += 1) {
        if (number == 4) process->parent = atoi(field);
        if (number == 5) process->group = atoi(field);
        if (number == 33) process->ignored = strtoul(field, NULL, 10);
    }
    return 1;
}

// The ids in the /proc of another PID namespace would name the wrong processes.
static int has_own_proc(void) {
    char link[32] = {0};
    return readlink("/proc/self", link, sizeof link - 1) > 0 && atoi(link) == getpid();
}

// Lists the processes, and marks the descendants of `root`. The table is empty if /proc cannot tell.
static struct table scan(pid_t root, int includes_nested) {
    struct table table = {0};
    DIR *directory = has_own_proc() ? opendir("/proc") : NULL;
    if (!directory) return table;
    size_t capacity = 0;
    for (struct dirent *entry; (entry = readdir(directory));) {
        if (table.count == capacity) {
            struct process *larger = realloc(table.list, (capacity = 2 * capacity + 256) * sizeof *larger);
            if (!larger) break;
            table.list = larger;
        }
        pid_t id = atoi(entry->d_name);
        if (id > 0 && read_process(id, &table.list[table.count])) table.count += 1;
    }
    closedir(directory);
    if (table.count) qsort(table.list, table.count, sizeof *table.list, compare);
    for (size_t index = 0; index < table.count; index += 1) {
        const struct process *next = &table.list[index];
        // The scan is not atomic, so the count bounds a chain of parents that a reused id has closed to a cycle.
        for (size_t steps = 0; next && steps < table.count && (includes_nested || !next->is_guard); steps += 1) {
            if ((table.list[index].is_target = next->parent == root)) break;
            next = find(&table, next->parent);
        }
    }
    return table;
}

void concord_signal_descendants(pid_t root, pid_t group, int number) {
    struct table table = scan(root, number == SIGKILL);
    // Signalling whole groups also reaches the processes that were forked since the scan.
    int has_group = table.count == 0;
    for (size_t index = 0; index < table.count; index += 1) {
        const struct process *process = &table.list[index], *leader = find(&table, process->group);
        if (!process->is_target) continue;
        if (process->group == group) has_group = 1;
        else if (process == leader) kill(-process->id, number);
        else if (!leader || !leader->is_target || leader->group != leader->id) kill(process->id, number);
    }
    if (has_group && group > 0) kill(-group, number);
    free(table.list);
}

void concord_terminate_rest(pid_t root, pid_t group, int earlier, pid_t reached) {
    if (earlier == 0) {
        concord_signal_descendants(root, group, SIGTERM);
    } else {
        struct table table = scan(root, 0);
        for (size_t index = 0; index < table.count; index += 1) {
            const struct process *process = &table.list[index];
            int is_handling = (reached == 0 || process->group == reached) && !(process->ignored >> (earlier - 1) & 1);
            if (process->is_target && !is_handling) kill(process->id, SIGTERM);
        }
        free(table.list);
    }
    // A stopped process only handles SIGTERM after it is continued.
    concord_signal_descendants(root, group, SIGCONT);
}
