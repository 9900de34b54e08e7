//! Has no code. Its manifest makes all everyday commands share one build.
