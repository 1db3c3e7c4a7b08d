package dev.mortise.lock.spring.internal;

import org.jspecify.annotations.Nullable;
import org.springframework.boot.diagnostics.AbstractFailureAnalyzer;
import org.springframework.boot.diagnostics.FailureAnalysis;

/** A start-up failure with its remedy. Unlike Boot's own binding errors, it never prints a property's value. */
public final class MortiseConfigurationException extends RuntimeException {
    private static final long serialVersionUID = 1;

    private final String problem;
    private final String remedy;

    public MortiseConfigurationException(String problem, String remedy, @Nullable Throwable cause) {
        super(problem + ". " + remedy, cause);
        this.problem = problem;
        this.remedy = remedy;
    }

    /** Prints the failure as Boot's "Description" and "Action". */
    public static final class Analyzer extends AbstractFailureAnalyzer<MortiseConfigurationException> {
        @Override
        protected FailureAnalysis analyze(Throwable root, MortiseConfigurationException cause) {
            return new FailureAnalysis(cause.problem, cause.remedy, cause);
        }
    }
}
