"""Records what crosses interfaces of the test's own network namespace."""
import contextlib
import mmap
import socket
import struct
import tempfile
import threading

from testkit.cloud import check

ETH_P_ALL, SOL_PACKET, PACKET_STATISTICS, SO_RCVBUFFORCE = 3, 263, 6, 33
BUFFER_BYTES, FRAME_MAX = 256 << 20, 1 << 17


class Recorder(contextlib.ExitStack):
    def __init__(self, *interfaces):
        super().__init__()
        self.over, self.taps = threading.Event(), []
        for interface in interfaces:
            tap = self.enter_context(socket.socket(socket.AF_PACKET, socket.SOCK_RAW))
            tap.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, BUFFER_BYTES)
            tap.bind((interface, ETH_P_ALL))
            tap.settimeout(0.2)
            file = self.enter_context(tempfile.TemporaryFile())
            thread = threading.Thread(target=self.record, args=(tap, file), daemon=True)
            thread.start()
            self.taps.append((tap, file, thread))
        self.callback(self.over.set)

    def record(self, tap, file):
        """Ends with the first frame or pause after stop() that leaves the queue empty."""
        with contextlib.suppress(BlockingIOError):
            while True:
                if self.over.is_set():
                    tap.setblocking(False)
                with contextlib.suppress(TimeoutError):
                    file.write(tap.recv(FRAME_MAX))

    def stop(self):
        """Returns the number of bytes. Fails if the kernel has dropped a frame."""
        self.over.set()
        for tap, file, thread in self.taps:
            thread.join()
            file.flush()
            _, dropped = struct.unpack('II', tap.getsockopt(SOL_PACKET, PACKET_STATISTICS, 8))
            check(dropped == 0)
        return sum(file.tell() for _, file, _ in self.taps)

    def has(self, text):
        for _, file, _ in self.taps:
            with mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as frames:
                if frames.find(text.encode()) >= 0:
                    return True
        return False
