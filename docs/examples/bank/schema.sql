-- Every step that a process takes under a lock. The table refuses no old token, so it would show an overlap.
CREATE TABLE ledger (
    at timestamptz NOT NULL DEFAULT clock_timestamp(),
    pid integer NOT NULL,
    lock text NOT NULL,
    token bigint NOT NULL,
    step text NOT NULL,
    -- The new balance of a deposit, or the beginning of a run's period in seconds since 1970.
    number bigint NOT NULL
);

-- A job can be called again for a period whose success could not be recorded, so it looks here first.
CREATE FUNCTION is_done(text, bigint) RETURNS boolean LANGUAGE sql AS $$
    SELECT EXISTS (SELECT FROM ledger WHERE lock = $1 AND number = $2 AND step = 'done')
$$;

-- What each process last saw of the configuration.
CREATE TABLE views (
    pid integer PRIMARY KEY,
    at timestamptz NOT NULL,
    notice text NOT NULL,
    stale boolean NOT NULL
);

CREATE PROCEDURE report(integer, text, boolean) LANGUAGE sql AS $$
    INSERT INTO views VALUES ($1, clock_timestamp(), $2, $3)
    ON CONFLICT (pid) DO UPDATE SET at = excluded.at, notice = excluded.notice, stale = excluded.stale
$$;
