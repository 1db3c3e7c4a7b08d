package dev.mortise.lock.jdbc;

import java.util.List;

/** A statement and its parameters. */
record Query(String sql, List<?> parameters) {}
