"""usage: run_unittest.py FOLDER [EXCLUDED_TEST...]

`unittest discover`, which by itself cannot leave a test out.
"""

import sys
import unittest


class Loader(unittest.TestLoader):
    def getTestCaseNames(self, case):
        return [name for name in super().getTestCaseNames(case) if name not in sys.argv[2:]]


if __name__ == "__main__":
    result = unittest.TextTestRunner().run(Loader().discover(sys.argv[1]))
    sys.exit(not (result.testsRun and result.wasSuccessful()))
