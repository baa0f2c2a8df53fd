"""Shows that one connection gets new credentials by itself: it gains the right to write only with a new token."""
import subprocess, time
from minio.error import S3Error
import storage

s3 = storage.connect("reports")
s3.stat_object("orders", "5")
subprocess.run("keyraft client update reports --replace-role readwrite -y".split(), check=True, capture_output=True)
for attempt in range(300):
    try:
        s3.fput_object("orders", "6", "order.txt")
        print("renewed")
        break
    except S3Error as error:
        if error.code != "AccessDenied":
            raise
        time.sleep(1)
