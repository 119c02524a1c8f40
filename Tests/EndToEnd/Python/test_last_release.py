"""Runs the tests of keys, locks and services on members of the last release."""

import unittest

import real
from packages import released
from parts import flatten, pass_tests


def install():
    released()


def main():
    real.programs = released()
    suite = unittest.defaultTestLoader.loadTestsFromNames(["test_keys", "test_locks", "test_services"])
    return pass_tests(list(flatten(suite)))
