"""The parts of ringstack-migrate."""
